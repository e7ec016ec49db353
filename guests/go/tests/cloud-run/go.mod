// Google accepts a module without go.sum and without indirect requirements, so don't run `go mod tidy` here.
module example.com/probes

go 1.21

require github.com/GoogleCloudPlatform/functions-framework-go v1.9.2
