module envelopedb

go 1.24

require (
	github.com/tinylib/msgp v1.6.5
	github.com/twmb/murmur3 v1.1.8
)

require github.com/philhofer/fwd v1.2.0 // indirect
