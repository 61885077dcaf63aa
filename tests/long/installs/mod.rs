//! Installing on a PC: over ssh from a rescue system, and from an ISO.

mod cluster;
mod iso;
mod over_ssh;
mod pc;
mod rented_server;
mod rescue;
