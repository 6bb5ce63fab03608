package store

// OpenIn opens a store on a simulated disk.
var OpenIn = openIn
