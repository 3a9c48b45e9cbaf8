package ctl

// CommandTree lets the external tests visit every command.
var CommandTree = commandTree

// ParseOnly lets them try a line on a command, such as dev, that must not run if the line is wrongly accepted.
var ParseOnly = parseOnly
