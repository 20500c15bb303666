// Package access sets up who may do what on a node. [Guards] refuses a start that would drop a protection which the
// configs or the metadata ask for. [ACLs] keeps the authorizer up to date.
package access
