/**
 * Responds to one message of MCP. A plain call of a tool goes to a server that all such calls share. Anything else gets a server and
 * a handler of its own from the SDK, which defines the refusals. A caller cannot tell the two apart.
 */
import {
  classifyInboundRequest,
  createMcpHandler,
  isJsonContentType,
  SUPPORTED_PROTOCOL_VERSIONS,
  type JSONRPCRequest,
  type JSONRPCResponse,
} from '@modelcontextprotocol/server';
import type { FastifyRequest } from 'fastify';
import { memoryTools, type Access } from '@engram/agents/mcp/memory-tools';
import { SharedServer } from '@engram/agents/mcp/shared-server';

export interface Exchange extends Pick<FastifyRequest, 'headers' | 'url'> {
  readonly message: unknown;
  readonly access: Access;
  /** Aborts when nobody waits for the response any more. */
  readonly signal: AbortSignal;
}

export interface McpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

type Era = 'legacy' | 'modern';

/** The SDK does not export its list of these. A later one is served all the same, only not by a shared server. */
const modernRevision = '2026-07-28';
const abandoned: McpResponse = { status: 499, headers: {}, body: '' };
const eventHeaders = {
  'cache-control': 'no-cache, no-transform',
  'content-type': 'text/event-stream',
  'x-accel-buffering': 'no',
};

export class Exchanges {
  readonly #servers: Record<Era, SharedServer> = { legacy: new SharedServer(), modern: new SharedServer() };

  respondTo(exchange: Exchange): Promise<McpResponse> {
    const { message, access, signal } = exchange;
    if (signal.aborted) return Promise.resolve(abandoned);
    const era = eraOfPlainCall(exchange);
    if (era === undefined) return respondAlone(exchange);
    return new Promise((resolve) => {
      signal.addEventListener('abort', () => resolve(abandoned));
      void this.#servers[era]
        .call(message as JSONRPCRequest, access)
        .then((response) => resolve(framed(response, era)));
    });
  }
}

/** Undefined unless the message calls a tool, and the SDK's handler would pass it on to a server. */
function eraOfPlainCall({ headers, message }: Exchange): Era | undefined {
  const { id, method, params } = Object(message) as Partial<JSONRPCRequest>;
  if (method !== 'tools/call' || id === undefined || !isJsonContentType(headers['content-type'])) return undefined;
  const version = headers['mcp-protocol-version'] as string | undefined;
  const { kind } = classifyInboundRequest({
    httpMethod: 'POST',
    ...(version !== undefined && { protocolVersionHeader: version }),
    body: message,
  });
  if (kind === 'modern') {
    const isNamed = headers['mcp-method'] === method && headers['mcp-name'] === params?.['name'];
    return version === modernRevision && isNamed ? kind : undefined;
  }
  const isAccepted = ['application/json', 'text/event-stream'].every((type) => headers.accept?.includes(type));
  const isSupported = version === undefined || SUPPORTED_PROTOCOL_VERSIONS.includes(version);
  return kind === 'legacy' && isAccepted && isSupported ? kind : undefined;
}

function framed(response: JSONRPCResponse, era: Era): McpResponse {
  const json = JSON.stringify(response);
  return era === 'modern'
    ? { status: 200, headers: { 'content-type': 'application/json' }, body: json }
    : { status: 200, headers: eventHeaders, body: `event: message\ndata: ${json}\n\n` };
}

/** The tools announce no changes, so the SDK ends a subscription at once, and each response can be read whole. */
export async function respondAlone({ headers, url, message, access, signal }: Exchange): Promise<McpResponse> {
  const given = Object.entries(headers).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, String(value)] as [string, string]],
  );
  const request = new Request(new URL(url, 'http://localhost'), { method: 'POST', headers: given, signal });
  const handler = createMcpHandler(() => memoryTools(access.memories, access));
  const response = await handler.fetch(request, { parsedBody: message });
  // The connection and the length are for the node to describe.
  const kept = [...response.headers].filter(([name]) => name !== 'content-length' && name !== 'connection');
  return { status: response.status, headers: Object.fromEntries(kept), body: await response.text() };
}
