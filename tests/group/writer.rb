# Appends numbers to a list through redis-rb, and prints each that is acknowledged. `clients` starts it.
#
# usage: writer.rb redis-rb KEY SETTINGS_JSON HOST:PORT...

require "json"
require "redis"

_library, key, settings, *addresses = ARGV
sentinels = addresses.map do |address|
  host, port = address.split(":")
  { host: host, port: Integer(port) }
end
client = Redis.new(url: "redis://mymaster", sentinels: sentinels, **JSON.parse(settings, symbolize_names: true))
$stdout.sync = true

(0..).each do |number|
  begin
    client.rpush(key, number)
    puts number
  rescue Redis::BaseError => error
    $stderr.puts error.inspect
  end
  sleep 0.02
end
