"""The runtime: the part of a component that connects a handler in Python to the host. Start reading in app.py.

This code runs at two times:

1. During the build (../build.py), the tool componentize-py starts the interpreter and imports app.py, which imports the
   handler's libraries. It then stores the interpreter's memory in the component. That is the *snapshot*. There is no
   host yet, and no environment variables are set.
2. Every instance starts as a copy of the snapshot, so it needn't import the libraries again. It imports the handler's
   own modules from files, and then handles one message after another.

The map:

    one message   app.py, aws_lambda.py    call the handler's function
                  cloud_run.py             does that for a Cloud Run function
                  host.py, fetch.py        implement what the package `pumphouse` offers
                  errors.py                describes an exception
    the snapshot  snapshot.py              its steps, with bytecode.py and aws.py
                  recorder.py, clock.py    record what each library uses while the build imports it
                  imports.py               decides from that whether an instance may use the snapshot's copy
                  sharing.py               keeps instances from writing to it, so that they share its memory
    sockets       sockets.py, tls.py       look like `socket`, `select` and `ssl` to a library
                  tcp.py                   connects such a socket through the host
    HTTP          connection.py            parses the HTTP/1.1 that an HTTP client writes to such a socket
                  exchange.py, handles.py  pass each request to the host
    one thread    threads.py               makes executors work
                  event_loop.py            makes asyncio work
    libraries     patches.py, env_file.py  changes without which a library would fail
                  postgresql.py            the same for psycopg and SQLAlchemy
                  mysql.py, mongodb.py     the same for MySQL's clients and pymongo
                  old_pydantic.py          the same for pydantic 1
                  google_clients.py        the same for Google's clients
                  google_publisher.py      the same for Pub/Sub's publisher
                  unusable.py              lets a library load although it imports something that can't work
                  agents.py                lets monitoring agents send without a thread
                  shortcuts.py             changes that only make it faster
                  jwt_crypto/              lets PyJWT and google-auth use the host's signatures

A *stand-in* is our replacement for something of Python's that can't work in the sandbox. A *handle* refers to an object
in the host, such as a request, and must be *dropped* to free that object. An *exchange* is one HTTP request and its
response.

componentize-py generates the package `wit_world` from ../wit/world.wit. Its functions call the host. If one fails, it
raises `Err`, with the host's error in `value`.
"""

# The folders that the interpreter sees. componentize-py numbers them in the order of `python_path` in
# ../builder/snapshot.py. In an instance, the project's own files are in `/`.
STANDARD_LIBRARY = "/python"
LIBRARIES = "/0"
RUNTIME = "/1"
#: Exists only during the build. The build script puts request.json there, and snapshot.py answers with report.json.
BUILD = "/2"

#: Names the module and the function to call. It isn't in the snapshot, so that it can change without a new one.
ENTRY_FILE = "/.entry.json"
