// Greeter imports nothing, so that only Go's runtime has to be compiled for it.
package main

var greeting = "unset"

func main() {
	println(greeting)
}
