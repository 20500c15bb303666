// Package settings holds the configs that are in force on a node: those of its file, overridden by those in the
// metadata. It turns them into the settings of topics, log directories and the way to the controllers, and warns of
// configs that have no effect.
package settings
