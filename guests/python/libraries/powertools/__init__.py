"""AWS Lambda Powertools."""

from .. import Library

LIBRARY = Library(tested={"aws-lambda-powertools": "3.42.1"})
