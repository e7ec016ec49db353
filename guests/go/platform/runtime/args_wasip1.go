package runtime

// The host passes no arguments, but flag.Parse and packages such as pflag panic without the program's name.
func init() { argslice = []string{"handler"} }
