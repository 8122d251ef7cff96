//! Keys, certificates, invitations and TLS connections.
