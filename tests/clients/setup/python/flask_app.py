"""A Flask application that shows the signed-in user. The test appends the console's code."""

import flask

app = flask.Flask(__name__)
app.secret_key = "only for this test"


@app.route("/")
def home() -> flask.Response:
    return flask.jsonify(flask.session.get("user"))
