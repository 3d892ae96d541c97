// An MCP server and two MCP clients, all made with the official SDK. One client has a metadata document, and the other
// registers itself. The program is told what to do line by line: see ../script.rs.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { Client, StreamableHTTPClientTransport, UnauthorizedError } from '@modelcontextprotocol/client'
import { McpServer, WebStandardStreamableHTTPServerTransport } from '@modelcontextprotocol/server'

const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]()

/** @returns {Promise<any>} The next line of the test. */
const hear = async () => JSON.parse((await lines.next()).value)

/**
 * Writes a line for the test.
 * @param {object} value
 */
const say = value => console.log(JSON.stringify(value))

/**
 * @param {import('node:net').Server} server
 * @returns {Promise<string>} The host and port on which it now listens.
 */
async function listen(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `127.0.0.1:${server.address().port}`
}

const { issuer, secret, folder } = await hear()

// A native application registers its loopback URI without a port (RFC 8252 section 7.3).
const clientMetadata = {
  client_name: 'Agent',
  redirect_uris: ['http://127.0.0.1/callback'],
  grant_types: ['authorization_code', 'refresh_token'],
  response_types: ['code'],
  token_endpoint_auth_method: 'none'
}
const tls = { key: readFileSync(`${folder}/key.pem`), cert: readFileSync(`${folder}/certificate.pem`) }
const site = createTlsServer(tls, (_, response) => {
  response.setHeader('content-type', 'application/json')
  response.end(JSON.stringify({ client_id: documentUrl, ...clientMetadata }))
})
const documentUrl = `https://${await listen(site)}/agent.json`

/**
 * @param {string | undefined} authorization The request's header.
 * @returns {Promise<any>} The introspection response for its token.
 */
async function introspect(authorization) {
  const token = authorization?.replace('Bearer ', '') ?? 'none'
  const body = new URLSearchParams({ token, client_id: 'tools', client_secret: secret })
  return (await fetch(`${issuer}/protocol/openid-connect/token/introspect`, { method: 'POST', body })).json()
}

const tools = createServer(async (request, response) => {
  if (request.url === '/.well-known/oauth-protected-resource/mcp') {
    response.setHeader('content-type', 'application/json')
    return response.end(JSON.stringify({ resource, authorization_servers: [issuer], scopes_supported: ['mcp:tools'] }))
  }
  const { active, sub, aud } = await introspect(request.headers.authorization)
  if (!active || aud !== resource) return response.writeHead(401, { 'www-authenticate': 'Bearer' }).end()
  if (request.method !== 'POST') return response.writeHead(405).end()
  const server = new McpServer({ name: 'tools', version: '1' })
  server.registerTool('caller', {}, () => ({ content: [{ type: 'text', text: JSON.stringify({ sub, aud }) }] }))
  const transport = new WebStandardStreamableHTTPServerTransport({ enableJsonResponse: true })
  await server.connect(transport)
  const { method, headers } = request
  const answer = await transport.handleRequest(new Request(resource, { method, headers, body: await buffer(request) }))
  return response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(await answer.text())
})
const resource = `http://${await listen(tools)}/mcp`
say({ url: resource })
await hear()

for (const clientMetadataUrl of [documentUrl, undefined]) {
  const kept = {}
  const authProvider = {
    clientMetadata,
    clientMetadataUrl,
    redirectUrl: 'http://127.0.0.1:49152/callback',
    clientInformation: () => kept.client,
    saveClientInformation: client => Object.assign(kept, { client }),
    tokens: () => kept.tokens,
    saveTokens: tokens => Object.assign(kept, { tokens }),
    codeVerifier: () => kept.verifier,
    saveCodeVerifier: verifier => Object.assign(kept, { verifier }),
    discoveryState: () => kept.discovery,
    saveDiscoveryState: discovery => Object.assign(kept, { discovery }),
    redirectToAuthorization: url => say({ url })
  }
  const first = new StreamableHTTPClientTransport(new URL(resource), { authProvider })
  await new Client({ name: 'agent', version: '1' }).connect(first).catch(error => {
    if (!(error instanceof UnauthorizedError)) throw error
  })
  await first.finishAuth(new URL((await hear()).callback).searchParams)

  const client = new Client({ name: 'agent', version: '1' })
  await client.connect(new StreamableHTTPClientTransport(new URL(resource), { authProvider }))
  const callers = [await client.callTool({ name: 'caller' })]
  // The server answers 401, so the SDK uses its refresh token.
  kept.tokens = { ...kept.tokens, access_token: 'expired' }
  callers.push(await client.callTool({ name: 'caller' }))
  await client.close()
  say({
    isDocument: kept.client.client_id === documentUrl,
    callers: callers.map(result => JSON.parse(result.content[0].text)),
    refreshed: kept.tokens.access_token !== 'expired'
  })
}
process.exit(0)
