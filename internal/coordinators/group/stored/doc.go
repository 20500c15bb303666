// Package stored has the records of __consumer_offsets: their keys, their values, and the bytes of both. It knows no
// rule of groups. There is one file for each type of group, and one for offsets.
//
// Source: the message definitions of Kafka 4.3.1's group coordinator.
package stored
