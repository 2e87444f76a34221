// Appends numbers to a list through ioredis or node-redis, and prints each that is acknowledged. `clients` starts it.
// usage: node writer.mjs FOLDER_OF_NODE_MODULES ioredis|node-redis[-cluster] KEY SETTINGS_JSON HOST:PORT...
import { createRequire } from 'node:module'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

const [modules, library, key, json, ...addresses] = process.argv.slice(2)
const require = createRequire(path.join(modules, 'index.js'))
const settings = JSON.parse(json)
const nodes = addresses.map(address => address.split(':')).map(([host, port]) => ({ host, port: Number(port) }))
const complain = error => console.error(String(error))

async function connect () {
  const isCluster = library.endsWith('-cluster')
  if (library.startsWith('ioredis')) {
    const Redis = require('ioredis')
    const client = isCluster
      ? new Redis.Cluster(nodes, settings)
      : new Redis({ name: 'mymaster', sentinels: nodes, ...settings })
    client.on('error', complain)
    return number => client.rpush(key, number)
  }
  const { createCluster, createSentinel } = require('redis')
  const client = isCluster
    ? createCluster({ rootNodes: nodes.map(socket => ({ socket })), ...settings })
    : createSentinel({ name: 'mymaster', sentinelRootNodes: nodes, ...settings })
  await client.on('error', complain).connect()
  return number => client.rPush(key, String(number))
}

const append = await connect()
for (let number = 0; ; number++) {
  await append(number).then(() => console.log(String(number)), complain)
  await sleep(20)
}
