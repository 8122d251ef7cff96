//! Encrypts the secrets that the replicated state holds.

use std::path::Path;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use rollcall_rollout::SealingKeyId;
use rollcall_tls::{Error, PrivateKey, files};

use crate::consensus::storage::{KeyError, to_state};

/// BOUND: a shorter text can't hold 128 random bits in hexadecimal digits.
const MIN_FILE_CHARACTERS: usize = 32;

/// A key for secrets in the state. It never enters the log.
pub struct SealingKey {
    /// Its name in the state.
    pub id: SealingKeyId,
    cipher: LessSafeKey,
    nonce_key: [u8; 32],
}

impl SealingKey {
    /// The key of a secure cluster is derived from a private key, which peers pass on as they do the CA's.
    #[must_use]
    pub fn shared(key: &PrivateKey) -> Self {
        Self::derive(SealingKeyId::Shared(to_state(key.id())), key.to_der().secret_der())
    }

    /// Reads the key of an open cluster. Blocks.
    pub(super) fn from_file(path: &Path) -> Result<Self, KeyError> {
        let text = files::read_private(path)?.unwrap_or_default();
        let material = text.trim().as_bytes();
        if material.len() < MIN_FILE_CHARACTERS {
            let problem = format!("it is missing, or has fewer than {MIN_FILE_CHARACTERS} characters");
            let remedy = "write the output of `openssl rand -hex 32` into it, the same on every peer".to_owned();
            return Err(Error::Credentials { path: path.to_owned(), problem, remedy }.into());
        }
        let id = rollcall_ident::KeyId(blake3::derive_key("rollcall sealing key id", material));
        Ok(Self::derive(SealingKeyId::File(id), material))
    }

    fn derive(id: SealingKeyId, material: &[u8]) -> Self {
        let key = UnboundKey::new(&CHACHA20_POLY1305, &blake3::derive_key("rollcall sealing cipher", material));
        let cipher = LessSafeKey::new(key.expect("the cipher takes 32 bytes"));
        Self { id, cipher, nonce_key: blake3::derive_key("rollcall sealing nonce", material) }
    }

    /// Encrypts a secret of `owner`. The nonce is a keyed hash of both, so a retried request makes the same command.
    #[must_use]
    pub fn seal(&self, owner: &str, secret: &[u8]) -> Vec<u8> {
        let hash =
            blake3::Hasher::new_keyed(&self.nonce_key).update(owner.as_bytes()).update(&[0]).update(secret).finalize();
        let nonce: [u8; NONCE_LEN] = *hash.as_bytes().first_chunk().expect("a hash is longer than a nonce");
        let mut sealed = secret.to_vec();
        let appended =
            self.cipher.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(owner), &mut sealed);
        appended.expect("the secret is far below the cipher's limit");
        [&nonce[..], &sealed].concat()
    }

    /// Returns `None` if the bytes were not sealed with this key for this owner.
    #[must_use]
    pub fn open(&self, owner: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, rest) = sealed.split_first_chunk()?;
        let mut buffer = rest.to_vec();
        Some(
            self.cipher
                .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::from(owner), &mut buffer)
                .ok()?
                .to_vec(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_key_and_owner_open_a_secret() {
        let [key, other] = [(); 2].map(|()| SealingKey::shared(&PrivateKey::generate().unwrap()));
        let mut sealed = key.seal("ops", b"secret");
        assert!(!sealed.windows(6).any(|bytes| bytes == b"secret"));
        assert_eq!(sealed, key.seal("ops", b"secret"), "a retry makes the same bytes");
        assert_eq!(key.open("ops", &sealed).unwrap(), b"secret");
        assert_eq!((key.open("dev", &sealed), other.open("ops", &sealed), key.open("ops", &[])), (None, None, None));
        sealed[NONCE_LEN] ^= 1;
        assert_eq!(key.open("ops", &sealed), None);
    }

    #[test]
    fn file_gives_the_same_key_however_it_is_saved() {
        let folder = tempfile::tempdir().unwrap();
        let id = |text: &str| {
            files::write_private(&folder.path().join("key"), text).unwrap();
            SealingKey::from_file(&folder.path().join("key")).map(|key| key.id).map_err(|error| error.to_string())
        };
        let digits = "0123456789abcdef".repeat(2);
        assert_eq!(id(&format!("\u{feff}{digits}\r\n")).unwrap(), id(&digits).unwrap());
        assert!(id("short").unwrap_err().contains("openssl rand"));
    }
}
