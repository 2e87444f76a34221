// Reads lines `KEY VALUE`, sends each as RPUSH through a cluster client, and prints OK or the error.
// usage: node writer.mjs FOLDER_OF_NODE_MODULES ioredis|node-redis PORT...
import { createRequire } from 'node:module'
import path from 'node:path'
import { createInterface } from 'node:readline'

const [modules, library, ...ports] = process.argv.slice(2)
const require = createRequire(path.join(modules, 'index.js'))
const nodes = ports.map(port => ({ host: '127.0.0.1', port: Number(port) }))
const complain = error => console.error(String(error))

async function connect () {
  if (library === 'ioredis') {
    // Each retry counts as a redirection, and the 16 of the default last for only 1.6 s.
    const client = new (require('ioredis').Cluster)(nodes, { maxRedirections: 200 })
    client.on('error', complain)
    return (key, value) => client.rpush(key, value)
  }
  const client = require('redis').createCluster({
    rootNodes: nodes.map(socket => ({ socket })),
    topologyRefreshOnReconnectionAttemptStrategy: 200,
    // The default of 5 s is shorter than a failover on a busy machine.
    commandOptions: { timeout: 20000 },
    defaults: { socket: { reconnectStrategy: 100 } }
  })
  await client.on('error', complain).connect()
  return (key, value) => client.rPush(key, value)
}

const append = await connect()
for await (const line of createInterface({ input: process.stdin })) {
  const describe = error => `${error.constructor.name}: ${JSON.stringify(error.message)}`
  console.log(await append(...line.split(' ')).then(() => 'OK', describe))
}
process.exit()
