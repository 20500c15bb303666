// Package java reads Java's file formats and imitates its habits, where Kafka's users depend on them.
//
//   - textfile: text files as people save them
//   - properties: properties files
//   - jaas: login configurations
//   - javaregexp: patterns and replacements
//   - javahash: hash codes, and the order of a HashMap
//
// May import: no other folder.
package java
