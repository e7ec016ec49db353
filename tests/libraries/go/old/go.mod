module old

go 1.17

require (
	github.com/aws/aws-lambda-go v1.23.0
	github.com/sirupsen/logrus v1.9.0
)

require golang.org/x/sys v0.0.0-20220715151400-c0bba94af5f8 // indirect
