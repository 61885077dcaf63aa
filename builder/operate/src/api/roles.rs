//! Roles of etcd's users. They can be made while the database is full, when no key and no lease can.

use super::answers::{EmptyResponse, KeyAccess, Permissions};
use super::client::EtcdClient;
use super::endpoint::Endpoint;
use super::error::ApiError;
use super::message::MessageWriter;

impl EtcdClient {
    /// Makes a role; whether there was none of that name.
    pub fn create_role(&self, at: &Endpoint, name: &str) -> Result<bool, ApiError> {
        let question = MessageWriter::default().bytes(1, name);
        match self.ask::<EmptyResponse>(at, "Auth/RoleAdd", question) {
            Ok(_) => Ok(true),
            Err(ApiError::Refused { why, .. }) if why.contains("role name already exists") => {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    /// Removes a role. Nothing happens where there is none.
    pub fn delete_role(&self, at: &Endpoint, name: &str) -> Result<(), ApiError> {
        let question = MessageWriter::default().bytes(1, name);
        match self.ask::<EmptyResponse>(at, "Auth/RoleDelete", question) {
            Err(error) if !error.is_unknown_role() => Err(error),
            _ => Ok(()),
        }
    }

    /// Changes what a role may do with a key; it has one permission for each.
    pub fn permit(
        &self,
        at: &Endpoint,
        role: &str,
        key: &str,
        access: KeyAccess,
    ) -> Result<(), ApiError> {
        let permission = MessageWriter::default()
            .number(1, u64::from(access == KeyAccess::Write))
            .bytes(2, key);
        let question = MessageWriter::default()
            .bytes(1, role)
            .bytes(2, permission.into_bytes());
        self.ask::<EmptyResponse>(at, "Auth/RoleGrantPermission", question)?;
        Ok(())
    }

    /// The keys that a role may do something with; nothing where there is no such role.
    pub fn permissions(
        &self,
        at: &Endpoint,
        role: &str,
    ) -> Result<Option<Vec<(String, KeyAccess)>>, ApiError> {
        let question = MessageWriter::default().bytes(1, role);
        match self.ask(at, "Auth/RoleGet", question) {
            Ok(Permissions(found)) => Ok(Some(found)),
            Err(error) if error.is_unknown_role() => Ok(None),
            Err(error) => Err(error),
        }
    }
}
