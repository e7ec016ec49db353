// `pumphouse build` adds this file to the package main of a Lambda function. The project's go.mod decides the version
// of Go, which may be old, so this file uses no recent features. The imports have unusual names, so that they don't
// collide with the package's own declarations.

package main

import (
	pumphouse_lambda "0pumphouse/lambda"
	pumphouse_sdk "0pumphouse/sdk"
)

func init() {
	if pumphouse_sdk.HasHandler() {
		return
	}

	pumphouse_lambda.Start(main)
	pumphouse_sdk.HandleBatch(func(messages []*pumphouse_sdk.Message) error {
		event, err := pumphouse_lambda.Event()
		if err != nil {
			return pumphouse_sdk.Unacceptable("%v", err)
		}

		// The build replaces the last argument with the kind of event that the function expects.
		if err := pumphouse_lambda.CheckTrigger(event, "TRIGGER"); err != nil {
			return err
		}

		err = pumphouse_lambda.Invoke(event)
		failures, isReport := err.(pumphouse_lambda.ItemFailures)
		if !isReport {
			return err
		}

		ids := make([]string, len(messages))
		for at, message := range messages {
			ids[at] = message.ID
		}
		results, err := failures.ToResults(ids, pumphouse_sdk.Defer())
		if err != nil {
			return err
		}
		return pumphouse_sdk.Results(results)
	})
}
