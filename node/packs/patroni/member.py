"""The local Patroni member: its configuration, its REST API and its PostgreSQL server."""

import base64
import http.client
import importlib
import json
import os
import ssl
from typing import IO, Any, Dict, List, Optional, Tuple, Union

import yaml

# A parsed JSON or YAML mapping.
Document = Dict[str, Any]


class Unknown(Exception):
    """The member's state can't be read. The message holds no secret."""


class NotListening(Exception):
    """The REST API refuses connections. The message is its address."""


class Member:
    def __init__(self, config_file: str, options: str) -> None:
        with open(config_file, "rb") as file:
            self.config: Document = merged(parse(file, config_file), parse(options, "options"))
        self.name = str(self.required("name"))
        self.data_dir: str = self.required("postgresql.data_dir")
        self.address: str = self.setting("restapi.connect_address") or self.required("restapi.listen")
        self.database: Any = None

    def setting(self, path: str) -> Any:
        value: Any = self.config
        for key in path.split("."):
            value = value.get(key) if isinstance(value, dict) else None
        return value

    def required(self, path: str) -> Any:
        if self.setting(path) is None:
            raise Unknown(f"Patroni's configuration file has no {path}")
        return self.setting(path)

    def request(self, path: str, body: Optional[Document] = None, timeout: float = 4) -> Tuple[int, str]:
        """Returns the status code and the text. With a body, the request is an authenticated POST."""
        headers = {}
        login = self.setting("ctl.authentication") or self.setting("restapi.authentication")
        if body and login:
            token = base64.b64encode(f"{login['username']}:{login['password']}".encode())
            headers["Authorization"] = "Basic " + token.decode()
        try:
            connection = self.connect(timeout)
            connection.request("POST" if body else "GET", path, json.dumps(body) if body else None, headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except ConnectionRefusedError:
            if self.lock_file():
                raise Unknown(f"PostgreSQL runs, but Patroni does not listen on {self.address}")
            raise NotListening(self.address)
        except (OSError, http.client.HTTPException) as error:
            raise Unknown(f"can't get {path} from Patroni at {self.address}: {error}")

    def get(self, path: str) -> Tuple[int, Document]:
        """Returns the status code and the parsed document."""
        code, text = self.request(path)
        try:
            return code, json.loads(text)
        except ValueError:
            raise Unknown(f"Patroni answers {path} with {code}: check that it reaches its DCS")

    def connect(self, timeout: float) -> http.client.HTTPConnection:
        if not self.setting("restapi.certfile"):
            return http.client.HTTPConnection(self.address, timeout=timeout)
        context = ssl.create_default_context(cafile=self.setting("ctl.cacert") or self.setting("restapi.cafile"))
        if self.setting("ctl.insecure"):
            context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        keys = self.config["ctl" if self.setting("ctl.certfile") else "restapi"]
        context.load_cert_chain(keys["certfile"], keys.get("keyfile"), keys.get("keyfile_password"))
        return http.client.HTTPSConnection(self.address, timeout=timeout, context=context)

    def lock_file(self) -> Optional[List[str]]:
        """Returns the lines of postmaster.pid if PostgreSQL runs."""
        try:
            with open(f"{self.data_dir}/postmaster.pid") as file:
                lines = file.read().split("\n")
            return lines if len(lines) > 5 and os.path.samefile(f"/proc/{lines[0]}/cwd", self.data_dir) else None
        except OSError:
            return None

    def sql(self, statement: str) -> List[Any]:
        """Returns the first column."""
        try:
            driver = importlib.import_module("psycopg2")
        except ImportError:
            driver = importlib.import_module("psycopg")
        try:
            self.database = self.database or driver.connect(**self.database_parameters())
            self.database.autocommit = True
            cursor = self.database.cursor()
            cursor.execute(statement)
            return [row[0] for row in cursor.fetchall()] if cursor.description else []
        except driver.Error as error:
            raise Unknown(f"can't query PostgreSQL: {error}")

    def database_parameters(self) -> Document:
        """Connects in the same way as Patroni, which pg_hba.conf must already allow."""
        lines = self.lock_file()
        if not lines:
            raise Unknown("PostgreSQL does not run")
        port, socket_dir, host = lines[3:6]
        listen = str(self.setting("postgresql.listen")).rsplit(":", 1)[0].replace(" ", "").split(",")
        if self.setting("postgresql.use_unix_socket") and socket_dir:
            host = os.path.join(self.data_dir, socket_dir)
        elif {"*", "0.0.0.0", "127.0.0.1", "::", "localhost"}.intersection(listen):
            host = "localhost"
        login = dict(self.setting("postgresql.authentication.superuser") or {})
        login.update(user=login.pop("username", None), dbname=self.setting("postgresql.database") or "postgres")
        return dict(login, host=host, port=port, connect_timeout=4, options="-c statement_timeout=0")


def parse(source: Union[str, IO[bytes]], name: str) -> Document:
    try:
        document = yaml.safe_load(source) or {}
    except yaml.YAMLError as error:
        # The error's own text quotes the line, which may hold a password.
        mark = getattr(error, "problem_mark", None)
        raise Unknown(f"{name} is not valid YAML" + (f" in line {mark.line + 1}" if mark else ""))
    if not isinstance(document, dict):
        raise Unknown(f"{name} must be YAML of the form key: value")
    return document


def merged(base: Any, override: Any) -> Any:
    if not (isinstance(base, dict) and isinstance(override, dict)):
        return override
    return {**base, **{key: merged(base.get(key), value) for key, value in override.items()}}
