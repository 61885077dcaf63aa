//! Installing on a PC: over ssh from a rescue system, and from an ISO.

mod iso;
mod over_ssh;
mod pc;
