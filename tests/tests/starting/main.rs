//! Starting on data that is already there: folders of other servers, of earlier versions, and those that an operator has changed.

mod folders;
mod foreign;
mod moves;
mod operator;
mod restore;
