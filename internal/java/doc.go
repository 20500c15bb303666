// Package java groups the packages that read Java's file formats and reproduce the Java behavior that Kafka users
// depend on.
//
//   - textfile: text files in common encodings
//   - properties: properties files
//   - jaas: login configurations
//   - javaregexp: patterns and replacements
//   - javaduration: ISO-8601 durations
//   - javafloat: floating-point numbers as text
//   - javahash: hash codes, and the order of a HashMap
//
// May import: no other folder.
package java
