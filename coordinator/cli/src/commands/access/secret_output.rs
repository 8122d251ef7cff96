//! Hands a new secret to the operator: in a private file or as text, never as JSON or YAML.

use std::path::{Path, PathBuf};

use clap::Args;
use rollcall_proto::v1;
use rollcall_tls::{Invitation, InvitationKind, Secret, files};

use crate::display::output::View as _;
use crate::display::view::SecretView;
use crate::input::args::Format;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;

/// Where a new secret goes.
#[derive(Debug, Args)]
pub struct OutArgs {
    /// Write the secret to this new file (mode 0600) instead of printing it; required with -o json and -o yaml
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
}

impl OutArgs {
    /// Returns `None` if the secret is to be printed.
    pub fn reserve(&self, app: &App) -> Result<Option<SecretFile>, Failure> {
        if self.out.is_none() && app.output.format() != Format::Table {
            return Err(Failure::Usage("JSON and YAML never contain a secret; add --out FILE".to_owned()));
        }
        self.out.as_deref().map(SecretFile::reserve).transpose()
    }
}

/// A file that is created before the request, so that a wrong path can't lose the secret. It is removed if unused.
pub struct SecretFile(PathBuf);

impl SecretFile {
    pub fn reserve(path: &Path) -> Result<Self, Failure> {
        if path.symlink_metadata().is_ok_and(|existing| !existing.is_file() || existing.len() > 0) {
            return Err(Failure::Usage(format!("{} exists; delete it or choose another name", path.display())));
        }
        files::write_for_caller(path, "")?;
        Ok(Self(path.to_owned()))
    }

    /// Returns the path as text.
    pub fn write(self, secret: &str) -> Result<String, Failure> {
        files::write_for_caller(&self.0, &format!("{}\n", secret.trim_end())).map_err(Failure::failed)?;
        Ok(self.0.display().to_string())
    }
}

impl Drop for SecretFile {
    fn drop(&mut self) {
        if self.0.metadata().is_ok_and(|file| file.len() == 0) {
            // An empty file that remains does no harm.
            drop(std::fs::remove_file(&self.0));
        }
    }
}

/// A secret that is not registered yet.
pub struct NewSecret {
    pub kind: InvitationKind,
    secret: Secret,
    file: Option<SecretFile>,
}

impl NewSecret {
    pub fn prepare(kind: InvitationKind, out: &OutArgs, app: &App) -> Result<Self, Failure> {
        Ok(Self { kind, secret: Secret::generate(), file: out.reserve(app)? })
    }

    /// A secret that the caller hands out itself.
    pub fn unreserved(kind: InvitationKind) -> Self {
        Self { kind, secret: Secret::generate(), file: None }
    }

    /// The line to paste, for an invitation with one use.
    pub fn into_line(self, answer: &v1::SecretRegistered) -> Result<String, Failure> {
        let invitation = Invitation::new(self.kind, 1, self.secret, answer);
        Ok(line_to_paste(&invitation.ok_or_else(|| Failure::incomplete_answer("the CA's pin"))?))
    }

    pub fn hash(&self) -> Vec<u8> {
        self.secret.hash().to_vec()
    }

    /// Without a file, standard output gets only the line to paste, so it can be piped.
    pub fn deliver(self, uses: Option<u32>, answer: &v1::SecretRegistered, app: &App) -> Outcome {
        let invitation = Invitation::new(self.kind, uses.unwrap_or(0), self.secret, answer);
        let invitation = invitation.ok_or_else(|| Failure::incomplete_answer("the CA's pin"))?;
        let file = self.file.map(|file| file.write(&invitation.reveal())).transpose()?;
        let view = SecretView::new(self.kind, uses, answer, file);
        if view.file.is_some() {
            app.output.show(&view)?;
        } else {
            app.output.note(&view.to_table(app.output.page()));
            app.output.line(&line_to_paste(&invitation))?;
        }
        Ok(Exit::Done)
    }
}

/// `echo` is built into the shell, so the secret does not appear in `ps`.
pub fn line_to_paste(invitation: &Invitation) -> String {
    let text = invitation.reveal();
    match invitation.kind {
        InvitationKind::Node => format!("echo {text} | sudo rollcall-node join"),
        InvitationKind::Peer => format!("echo {text} | sudo rollcall-coordinator join"),
        InvitationKind::User if invitation.is_single_use => format!("rollcall login {text}"),
        InvitationKind::User => format!("echo {text} | rollcall login"),
        InvitationKind::Key => text,
    }
}
