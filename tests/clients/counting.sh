# shellcheck shell=bash
# Counts the checks of `run`, which reads this file with `source`.

passed=0 failed=0

# check NAME PATTERN COMMAND...: the command's output must match the pattern.
check() {
  local name=$1 pattern=$2 output
  shift 2
  output=$("$@" 2>&1)
  # shellcheck disable=SC2053
  if [[ $output == $pattern ]]; then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    printf 'FAILED %s\n  expected %s\n  came     %s\n' "$name" "$pattern" "${output:0:2000}"
  fi
}

# counted NAME COMMAND...: the command must succeed, and end with "N passed, 0 failed" or the like from pytest.
counted() {
  local name=$1 output status total good=0 bad=0
  shift
  output=$("$@" 2>&1)
  status=$?
  total=${output##*$'\n'}
  if [[ $total =~ ([0-9]+)\ passed ]]; then good=${BASH_REMATCH[1]}; fi
  if [[ $total =~ ([0-9]+)\ (failed|error) ]]; then bad=${BASH_REMATCH[1]}; fi
  if ((bad == 0 && (status != 0 || good == 0))); then
    bad=1
    echo "FAILED $name ended with $status after $good passed tests"
  fi
  passed=$((passed + good))
  failed=$((failed + bad))
  if ((bad > 0)); then echo "$output"; else grep '^EXCLUDED BUT PASSES' <<<"$output"; fi
}

# check_end PID LOG: a server that this shell has started and asked to end must do so with status 0, and without a panic.
check_end() {
  local pid=$1 log=$2 status="still running"
  for _ in $(seq 100); do
    if ! kill -0 "$pid" 2>/dev/null; then
      wait "$pid"
      status=$?
      break
    fi
    sleep 0.05
  done
  check "the server ends with status 0 when asked" 0 echo "$status"
  check "the server has not panicked" "" grep -A3 -e "panicked at " -e "internal error, please report it" "$log"
}

conclude() {
  echo "$passed passed, $failed failed"
  ((failed == 0 && passed > 0))
}
