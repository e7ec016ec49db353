"""The runtime: the part of a component that connects a handler in Python to the host. Start reading in app.py.

This code runs at two times:

1. During the build (../build.py), the tool componentize-py starts the interpreter and imports app.py, which imports the
   handler's libraries. It then stores the interpreter's memory in the component. That is the *snapshot*. There is no
   host yet, and no environment variables are set.
2. Every instance starts as a copy of the snapshot, so it needn't import the libraries again. It imports the handler's
   own modules from files, and then handles one message after another.

In a component, these four folders are in the package `pumphouse_runtime`:

    engine/     app.py                     calls the handler's function
                host.py                    implements what the package `pumphouse` offers
                errors.py                  describes an exception
                life_cycle.py              decides how long tasks and timers run in each call
                event_loop.py, owners.py   make asyncio work, and say whose task is running
                tasks.py                   finds out what a task waits for
                snapshot.py                the snapshot's steps, with bytecode.py
                recorder.py, calls.py      record what each library uses while the build imports it
                imports.py                 decides from that whether an instance may use the snapshot's copy
                unusable.py                lets a library load although it imports something that can't work
                sharing.py                 keeps instances from writing to the snapshot, so that they share its memory
                handles.py                 makes the host's handles cheaper
                hooks.py                   collects the patches and hooks of libraries/
    platform/   sockets.py, tls.py         look like `socket`, `select` and `ssl` to a library
                tcp.py                     connects such a socket through the host
                connection.py              parses the HTTP/1.1 that an HTTP client writes to such a socket
                fetch.py                   implements `pumphouse.fetch`
                exchange.py                passes each request to the host
                threads.py                 makes executors work
                crypto.py                  derives keys and encrypts, through the host
                modes.py                   remembers the permissions of files
                system.py                  corrects the host's name, locales and `strftime`
    triggers/   aws_lambda.py              calls a Lambda function
                cloud_run.py               calls a Cloud Run function
    libraries/                             a folder for each library that needs changes or advice

A *stand-in* is our replacement for something of Python's that can't work in the sandbox. A *handle* refers to an object
in the host, such as a request, and must be *dropped* to free that object. An *exchange* is one HTTP request and its
response.

componentize-py generates the package `wit_world` from ../wit/world.wit. Its functions call the host. If one fails, it
raises `Err`, with the host's error in `value`.
"""

# The folders that the interpreter sees. componentize-py numbers them in the order of `python_path` in
# ../build/snapshot.py. In an instance, the project's own files are in `/`.
STANDARD_LIBRARY = "/python"
LIBRARIES = "/0"
RUNTIME = "/1"
#: Exists only during the build. The build script puts request.json there, and snapshot.py answers with report.json.
BUILD = "/2"

#: Names the module and the function to call. It isn't in the snapshot, so that it can change without a new one.
ENTRY_FILE = "/.entry.json"
