// Calls node-saml for ../saml/node_saml.py: one line of JSON for each call, and one for its result.
import { createInterface } from 'node:readline'
import { SAML } from '@node-saml/node-saml'

/** @typedef {{ options: import('@node-saml/node-saml').SamlConfig, method: string, args: unknown[] }} Call */

/** The ids of the requests that were sent. All instances share them, as the processes of an application would. */
let cacheProvider

for await (const line of createInterface({ input: process.stdin })) {
  /** @type {Call} */
  const { options, method, args } = JSON.parse(line)
  const saml = new SAML({ ...options, cacheProvider })
  cacheProvider = saml.cacheProvider
  try {
    console.log(JSON.stringify({ result: await saml[method](...args) }))
  } catch (error) {
    console.log(JSON.stringify({ error: error.stack }))
  }
}
