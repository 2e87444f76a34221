// Express's sessions, which connect-redis keeps through node-redis. The time-outs are those of docs/operators.
import { access, addresses, ca, modulesOf, password, report, serve, username } from './app.mjs'

const require = modulesOf('node')
const { createClient, createCluster, createSentinel } = require('redis')
// The package exports nothing to `require`, so its file is named.
const { RedisStore } = require('./node_modules/connect-redis/dist/connect-redis.js')
const DAY = 86400000

const secure = (pingInterval, socketTimeout) => ({ username, password, pingInterval, socket: { tls: true, ca, socketTimeout } })
const client = {
  node: () => createClient({ socket: addresses[0] }),
  group: () => createSentinel({
    name: 'mymaster',
    sentinelRootNodes: addresses,
    nodeClientOptions: secure(500, 1000),
    sentinelClientOptions: secure(250, 500)
  }),
  cluster: () => createCluster({
    rootNodes: addresses.map(socket => ({ socket })),
    topologyRefreshOnReconnectionAttemptStrategy: 200,
    defaults: { pingInterval: 500, socket: { socketTimeout: 1000, reconnectStrategy: 100 } }
  })
}[access.kind]()
client.on('error', report)
await client.connect()
const store = new RedisStore({ client, prefix: 'app:session:' })

await serve({
  prepare: () => {},
  write: async (id, text) => { await store.set(id, { cookie: { expires: new Date(Date.now() + DAY) }, text }) },
  delete: async id => { await store.destroy(id) },
  read: async id => (await store.get(id))?.text
})
