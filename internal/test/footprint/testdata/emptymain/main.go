// Emptymain is the baseline: a program that uses only fmt.
package main

import "fmt"

func main() { fmt.Println("Ada") }
