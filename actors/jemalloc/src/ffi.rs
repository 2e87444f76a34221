//! The functions of jemalloc that the server calls. <https://jemalloc.net/jemalloc.3.html> describes them.
#![allow(unsafe_code)]

use std::ffi::{c_char, c_int, c_void};

pub const MALLOCX_ZERO: c_int = 0x40;

unsafe extern "C" {
    #[link_name = "_rjem_malloc"]
    pub fn malloc(size: usize) -> *mut u8;

    #[link_name = "_rjem_mallocx"]
    pub fn mallocx(size: usize, flags: c_int) -> *mut u8;

    #[link_name = "_rjem_rallocx"]
    pub fn rallocx(pointer: *mut u8, size: usize, flags: c_int) -> *mut u8;

    #[link_name = "_rjem_xallocx"]
    pub fn xallocx(pointer: *mut u8, size: usize, extra: usize, flags: c_int) -> usize;

    #[link_name = "_rjem_sdallocx"]
    pub fn sdallocx(pointer: *mut u8, size: usize, flags: c_int);

    #[cfg(test)]
    #[link_name = "_rjem_nallocx"]
    pub fn nallocx(size: usize, flags: c_int) -> usize;

    #[link_name = "_rjem_mallctl"]
    pub fn mallctl(
        name: *const c_char,
        old: *mut c_void,
        old_length: *mut usize,
        new: *mut c_void,
        new_length: usize,
    ) -> c_int;

    #[link_name = "_rjem_mallctlnametomib"]
    pub fn mallctlnametomib(name: *const c_char, numbers: *mut usize, count: *mut usize) -> c_int;

    #[link_name = "_rjem_mallctlbymib"]
    pub fn mallctlbymib(
        numbers: *const usize,
        count: usize,
        old: *mut c_void,
        old_length: *mut usize,
        new: *mut c_void,
        new_length: usize,
    ) -> c_int;

    #[link_name = "_rjem_malloc_stats_print"]
    pub fn malloc_stats_print(
        write: unsafe extern "C" fn(context: *mut c_void, text: *const c_char),
        context: *mut c_void,
        options: *const c_char,
    );
}
