package index

// EncodeTxns returns the content of a transaction index with these entries.
func EncodeTxns(txns []AbortedTxn) []byte {
	data := make([]byte, len(txns)*TxnEntrySize)
	for i, t := range txns {
		txnEntry{AbortedTxn: t}.encode(data[i*TxnEntrySize:], 0)
	}
	return data
}
