// What the Node applications share: their way to the servers, their modules, and the runner's requests on standard input.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import path from 'node:path'
import { createInterface } from 'node:readline'

export const access = JSON.parse(process.env.ACCESS)
export const { username, password } = access
export const ca = access.authority && readFileSync(access.authority)
export const addresses = access.ports.map(port => ({ host: ca ? 'localhost' : '127.0.0.1', port }))

export const modulesOf = folder => createRequire(path.join(process.env.ORACLES, folder, 'index.js'))

export const report = error => console.error(new Date().toISOString(), String(error))

// A request is a line of JSON, with the name of a function and its arguments.
export async function serve (functions) {
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...rest] = JSON.parse(line)
    const begin = performance.now()
    try {
      const result = await functions[name](...rest)
      console.log(JSON.stringify({ result, milliseconds: performance.now() - begin }))
    } catch (error) {
      report(error)
      console.log(JSON.stringify({ error: `${error.constructor.name}: ${error.message}` }))
    }
  }
}
