// BullMQ's producer, or its worker with the argument `worker`.
import { appendFileSync } from 'node:fs'
import { access, addresses, ca, modulesOf, password, report, serve, username } from './app.mjs'

const require = modulesOf('frameworks/node')
const { Queue, Worker } = require('bullmq')
const Redis = require('ioredis')

// BullMQ demands that its commands wait for as long as the server is away.
const patient = { maxRetriesPerRequest: null }
const connection = {
  node: () => new Redis({ ...addresses[0], ...patient }),
  group: () => new Redis({
    name: 'mymaster',
    sentinels: addresses,
    sentinelCommandTimeout: 500,
    username,
    password,
    sentinelUsername: username,
    sentinelPassword: password,
    tls: { ca },
    sentinelTLS: { ca },
    enableTLSForSentinelMode: true,
    ...patient
  }),
  // Each retry counts as a redirection, and the 16 of the default last for only 1.6 s.
  cluster: () => new Redis.Cluster(addresses, { maxRedirections: 200, redisOptions: patient })
}[access.kind]()
connection.on('error', report)
// The tag keeps the queue's keys in one slot, which is among those that the reshard moves.
const options = { connection, prefix: 'app:{bull}' }

const note = (event, job) => appendFileSync(process.env.JOURNAL, `${Date.now() / 1000} ${event} ${job.data.number}\n`)

if (process.argv[2] === 'worker') {
  const worker = new Worker('jobs', async job => note('ran', job), { ...options, lockDuration: 10000, stalledInterval: 5000 })
  worker.on('completed', job => note('completed', job))
  worker.on('error', report)
} else {
  const queue = new Queue('jobs', { ...options, streams: { events: { maxLen: 1000 } } })
  queue.on('error', report)
  await serve({
    prepare: async () => { await queue.waitUntilReady() },
    // With an id, a job that the library sends again is not added twice. Some jobs take the way of delayed ones.
    add: async number => {
      const delay = number % 10 === 5 ? 500 : 0
      await queue.add('work', { number }, { jobId: `job-${number}`, delay, removeOnComplete: 200, removeOnFail: 200 })
    },
    purge: () => queue.drain(true)
  })
}
