// The load of `tests/bench/run bullmq`: adds and completes empty jobs until it is killed.
import { connection, require } from '../../clients/frameworks/work.mjs'

const { Queue, Worker } = require('bullmq')
const CONCURRENCY = 50
const BACKLOG = 500

function fail (error) {
  console.error(error)
  process.exit(1)
}

const queue = new Queue('bench', { connection }).on('error', fail)
const add = () => queue.add('job', { to: 'someone' }).catch(fail)
await Promise.all(Array.from({ length: BACKLOG }, add))

// Each completed job adds one, so a measurement has as many additions as completions.
new Worker('bench', async () => {}, { connection, concurrency: CONCURRENCY }).on('completed', add).on('error', fail)
