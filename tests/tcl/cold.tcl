# Appended to a suite's helpers by `run --cold N`. A checkpoint before each of the 100,000 commands of a stress test takes too long.
# So keys are dropped before the first N commands of each test, and from then on before 10 of every N.

set ::cold_commands 0
set ::cold_is_on yes

proc cold_switch {is_on} {
    if {$is_on eq $::cold_is_on} return
    set link [socket $::host $::port]
    puts $link "CONFIG SET engine-drop-keys $is_on"
    flush $link
    set reply [gets $link]
    close $link
    if {$reply ne "+OK"} {error "engine-drop-keys was not switched: $reply"}
    set ::cold_is_on $is_on
}

proc cold_begin_test {args} {
    set ::cold_commands 0
    cold_switch yes
}

proc cold_count_command {args} {
    if {[incr ::cold_commands] == $::cold_limit + 10} {puts "\[sampled\]"}
    cold_switch [expr {$::cold_commands <= $::cold_limit || $::cold_commands % $::cold_limit < 10 ? "yes" : "no"}]
}

trace add execution test enter cold_begin_test
trace add execution [lindex [concat [info commands ::redis::__dispatch__] [info commands ::valkey::__dispatch__]] 0] enter cold_count_command
