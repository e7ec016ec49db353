"""A *trigger* adapts one kind of handler function, so that engine/app.py can call all kinds in the same way.

handle.py is for Pumphouse's own functions, aws_lambda.py for Lambda's, and cloud_run.py for Cloud Run's.
"""
