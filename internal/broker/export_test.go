package broker

// AdminAddress returns the address of the admin port, or "" if there is none.
func (b *Broker) AdminAddress() string {
	if b.admin == nil {
		return ""
	}
	return b.admin.listener.Addr().String()
}
