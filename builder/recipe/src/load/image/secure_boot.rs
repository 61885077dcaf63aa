//! Reads `image.secure_boot` and the files of a user-supplied signing key.

use crate::checker::{Located, Reported, Table, error_at};
use crate::keys::image as keys;
use crate::keys::words::SecureBootKind;
use crate::resolved::{Board, BootKeyFiles, SecureBoot};

pub(super) fn read(
    table: &Table<'_>,
    board: Option<&Located<Board>>,
) -> Result<SecureBoot, Reported> {
    let kind = table.get(&keys::SECURE_BOOT);
    let (cert, key) = (
        table.get_optional(&keys::BOOT_CERT),
        table.get_optional(&keys::BOOT_KEY),
    );
    let (kind, cert, key) = (kind?, cert?, key?);
    let refuse = |mistake| Err(table.checker().report(mistake));
    if let Some(board) = board
        && (kind.value, board.value) == (SecureBootKind::Own, Board::RaspberryPi)
    {
        return refuse(
            error_at(
                kind.span,
                "`image.secure_boot`: a Raspberry Pi has no UEFI Secure Boot",
            )
            .label("only for a `vm`")
            .also(board.span.clone(), "for this board")
            .help("remove it; `encrypt = \"key\"` protects a lost card"),
        );
    }
    match (kind.value, cert, key) {
        (SecureBootKind::Debian, None, None) => Ok(SecureBoot::Debian),
        (SecureBootKind::Own, None, None) => Ok(SecureBoot::Own { files: None }),
        (SecureBootKind::Own, Some(cert), Some(key)) => {
            let files = Some(BootKeyFiles {
                cert: cert.value,
                key: key.value,
            });
            Ok(SecureBoot::Own { files })
        }
        (SecureBootKind::Debian, Some(file), _) | (SecureBootKind::Debian, _, Some(file)) => {
            refuse(
                error_at(
                    file.span,
                    "`image.boot_cert` and `image.boot_key` need `secure_boot = \"own\"`",
                )
                .label("nothing would be signed with it")
                .help("add `secure_boot = \"own\"`, or remove both"),
            )
        }
        (SecureBootKind::Own, Some(file), None) | (SecureBootKind::Own, None, Some(file)) => {
            refuse(
                error_at(
                    file.span,
                    "`image.boot_cert` and `image.boot_key` must be set together",
                )
                .label("the other one is missing")
                .help("set both, or remove both to derive the key from the cluster's secret"),
            )
        }
    }
}
