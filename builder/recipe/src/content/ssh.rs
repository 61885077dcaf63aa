//! sshd configuration. sshd does not start if a setting is unknown.

use super::ContentProblem;
use crate::error::closest_match;

/// The settings printed by `sshd -T` in OpenSSH 10.0, plus those that it omits when unset.
const SETTINGS: &str = "AcceptEnv AddressFamily AllowAgentForwarding AllowGroups AllowStreamLocalForwarding \
AllowTcpForwarding AllowUsers AuthenticationMethods AuthorizedKeysCommand AuthorizedKeysCommandUser \
AuthorizedKeysFile AuthorizedPrincipalsCommand AuthorizedPrincipalsCommandUser AuthorizedPrincipalsFile \
Banner CASignatureAlgorithms ChallengeResponseAuthentication ChannelTimeout ChrootDirectory Ciphers \
ClientAliveCountMax ClientAliveInterval Compression DebianBanner DenyGroups DenyUsers DisableForwarding \
ExposeAuthInfo FingerprintHash ForceCommand GatewayPorts GSSAPIAuthentication GSSAPICleanupCredentials \
GSSAPIKexAlgorithms GSSAPIKeyExchange GSSAPIStoreCredentialsOnRekey GSSAPIStrictAcceptorCheck \
HostbasedAcceptedAlgorithms HostbasedAuthentication HostbasedUsesNameFromPacketOnly HostCertificate \
HostKey HostKeyAgent HostKeyAlgorithms IgnoreRhosts IgnoreUserKnownHosts Include IPQoS \
KbdInteractiveAuthentication KerberosAuthentication KerberosOrLocalPasswd KerberosTicketCleanup \
KexAlgorithms ListenAddress LoginGraceTime LogLevel LogVerbose MACs Match MaxAuthTries MaxSessions \
MaxStartups ModuliFile PAMServiceName PasswordAuthentication PermitEmptyPasswords PermitListen PermitOpen \
PermitRootLogin PermitTTY PermitTunnel PermitUserEnvironment PermitUserRC PerSourceMaxStartups \
PerSourceNetBlockSize PerSourcePenalties PerSourcePenaltyExemptList PidFile Port PrintLastLog PrintMotd \
PubkeyAcceptedAlgorithms PubkeyAcceptedKeyTypes PubkeyAuthentication PubkeyAuthOptions RefuseConnection \
RekeyLimit RequiredRSASize RevokedKeys RDomain SecurityKeyProvider SetEnv SshdAuthPath SshdSessionPath \
StreamLocalBindMask StreamLocalBindUnlink StrictModes Subsystem SyslogFacility TCPKeepAlive \
TrustedUserCAKeys UnusedConnectionTimeout UseDNS UsePAM VersionAddendum X11DisplayOffset X11Forwarding \
X11UseLocalhost XAuthLocation UsePrivilegeSeparation Protocol KeyRegenerationInterval ServerKeyBits \
RSAAuthentication RhostsRSAAuthentication UseLogin DSAAuthentication HostbasedAcceptedKeyTypes SkeyAuthentication";

pub(super) fn check(text: &str) -> Result<(), ContentProblem> {
    let text = text.strip_prefix('\u{feff}').map_or(Ok(text), |_| {
        Err(ContentProblem::in_file(
            "it begins with a byte order mark, which prevents sshd from starting",
            "save it as UTF-8 without a byte order mark",
        ))
    })?;
    for (line, number) in text.lines().zip(1..) {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (name, value) = line.split_once([' ', '\t', '=']).unwrap_or((line, ""));
        let mut known = SETTINGS.split_whitespace();
        if !known.any(|known| known.eq_ignore_ascii_case(name)) {
            let lower = SETTINGS.to_ascii_lowercase();
            let near = closest_match(name, lower.split_whitespace());
            let near = near.and_then(|near| {
                SETTINGS
                    .split_whitespace()
                    .find(|known| known.eq_ignore_ascii_case(near))
            });
            return Err(ContentProblem::on_line(
                number,
                format!("sshd has no setting {name:?}, and would fail to start"),
                near.map_or("see sshd_config(5)".to_owned(), |near| {
                    format!("did you mean {near}?")
                }),
            ));
        }
        if value.trim().is_empty() {
            return Err(ContentProblem::on_line(
                number,
                format!("{name} has no value, so sshd would fail to start"),
                format!("add the value after the name, as in `{name} yes`"),
            ));
        }
    }
    Ok(())
}
