"""Runs a sequence of steps with psycopg or psycopg2. ../../README.md describes the input."""

import psycopg
import psycopg2

connections = []


def _take(connection, text):
    if text == "COMMIT" and not connection.autocommit:
        connection.commit()
    elif text == "ROLLBACK" and not connection.autocommit:
        connection.rollback()
    else:
        cursor = connection.cursor()
        cursor.execute(text)
        return cursor.fetchone()[0] if cursor.description else ""
    return ""


def _outcome(step):
    try:
        return _take(connections[step["connection"]], step["text"])
    except psycopg.Error as error:
        return f"error {error.sqlstate}"
    except psycopg2.Error as error:
        return f"error {error.pgcode}"


def run(message):
    # The connections stay open until the next sequence, so that a sequence can leave a transaction unfinished.
    while connections:
        connections.pop().close()
    driver = [psycopg, psycopg2][message.number % 2]
    for url, autocommit in zip(message.input["urls"], message.input["autocommits"], strict=True):
        connections.append(driver.connect(url))
        connections[-1].autocommit = autocommit
    return "|".join(map(_outcome, message.input["steps"]))
