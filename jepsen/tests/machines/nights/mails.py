"""mails.py MAILDIR: prints the recipients, the subject and the text of each new mail, decoded."""

from __future__ import annotations

import sys
from email import message_from_bytes, policy
from pathlib import Path

for file in sorted(Path(sys.argv[1], "new").iterdir()):
    mail = message_from_bytes(file.read_bytes(), policy=policy.default)
    print(f"To: {mail['To']}", f"Subject: {mail['Subject']}", mail.get_content(), sep="\n")
