import { EngramError } from '@engram/kernel';
import { turnForShortWork } from '@engram/kernel/internal/node';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { Type, type Static } from 'typebox';
import type { Caller } from '@engram/agents/mcp/memory-tools';
import { noBatches, rpcErrorCodes, withObjectArguments } from '@engram/agents/mcp/messages';
import { ownersHeader, type OwnersView } from '@engram/agents/owners';
import { wellFormedJson } from '@engram/common/well-formed-json';
import { callerOf } from '../caller.js';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { spaceOfRequest } from '../fields.js';
import { readJson } from '@engram/contract/requests/json-body';
import { measured } from '../route-helpers.js';
import { ErrorAnswer, ref, SpaceHeader, SpaceQuery } from '@engram/contract/schemas/shared';
import type { McpResponse } from './exchanges.js';

/** An agent that gets no answer for this long has given up. */
const callMsMax = 60_000;

const JsonRpcError = Type.Object({
  jsonrpc: Type.Literal('2.0'),
  error: Type.Object({ code: Type.Integer(), message: Type.String() }),
});

/** A fault of the message is reported in the format of JSON-RPC, and any other in that of the node. */
const refusal = (description: string) => ({
  description,
  content: { 'application/json': { schema: Type.Union([ref(ErrorAnswer), JsonRpcError]) } },
});

const McpQuery = Type.Object(
  {
    ...SpaceQuery,
    lock_space: Type.Optional(
      Type.Boolean({ description: 'The tools refuse every space but the one that this request names.' }),
    ),
    keep_secrets: Type.Optional(
      Type.Boolean({ description: 'The tools store and show passwords and tokens, instead of masking them.' }),
    ),
  },
  { additionalProperties: false },
);

/** What the URL and the headers decide about the tools. */
interface Connection extends Pick<Caller, 'lockedSpace' | 'keepsSecrets'> {
  readonly space: string | undefined;
}

type Respond = (
  request: FastifyRequest,
  message: unknown,
  connection: Connection,
  signal: AbortSignal,
) => Promise<McpResponse>;

// The tools check what they do themselves.
export const permissions: RoutePermissions = { mcp: 'read' };

/** The Model Context Protocol, for agents. Requests are independent of each other, so that any node can answer. */
export function routes(server: HttpServer, context: RouteContext): void {
  server.register(async (scope: HttpServer) => {
    scope.removeContentTypeParser('application/json');
    scope.addContentTypeParser('application/json', { parseAs: 'buffer' }, async (_: unknown, body: Buffer) =>
      body.length === 0 ? undefined : readMessage(body).catch(asRefusal),
    );
    mcpRoute(scope, context);
  });
}

/** No argument of a tool is a large number, so a large integer is an id or a tag, and is kept as a string. */
function readMessage(bytes: Buffer): Promise<unknown> {
  return readJson(bytes, 'as-strings');
}

/** Takes the place of a body that cannot be read, because the protocol prescribes the form of that error. */
class RefusedMessage {
  readonly response: { jsonrpc: '2.0'; error: { code: number; message: string; hint: string | undefined } };

  constructor(code: number, { message, hint }: { readonly message: string; readonly hint: string | undefined }) {
    this.response = { jsonrpc: '2.0', error: { code, message, hint } };
  }
}

function asRefusal(error: unknown): RefusedMessage {
  if (!(error instanceof EngramError) || error.code !== 'invalid_argument') throw error;
  const isNotJson = error.cause instanceof SyntaxError;
  return new RefusedMessage(isNotJson ? rpcErrorCodes.parseError : rpcErrorCodes.invalidRequest, error);
}

function spaceArgumentOf(message: unknown): string | undefined {
  const space = (message as { params?: { arguments?: { space?: unknown } } } | undefined)?.params?.arguments?.space;
  return typeof space === 'string' && space !== '' ? space : undefined;
}

function connectionOf(header: string | undefined, query: Static<typeof McpQuery>): Connection {
  const space = spaceOfRequest({ header, query: query.space });
  const isLocked = query.lock_space === true;
  if (isLocked && (space === undefined || space !== (query.space ?? space)))
    throw new EngramError('invalid_argument', 'lock_space needs exactly one space', {
      hint: 'Name it in the URL or in the header X-Memory-Space, as in /mcp?space=user-1&lock_space=true.',
    });
  return { space, lockedSpace: isLocked ? space : undefined, keepsSecrets: query.keep_secrets };
}

function mcpRoute(server: HttpServer, context: RouteContext): void {
  // Loaded when the first agent calls, because that takes as long as half of a start.
  let load: Promise<Respond> | undefined;

  server.post(
    '/mcp',
    {
      // The answer to a read can be large, and that to a write never is.
      config: { answersReads: true, isTraced: true },
      schema: {
        operationId: 'mcp',
        tags: ['Memory'],
        summary: 'Call the MCP tools for agents',
        description:
          'The Model Context Protocol over Streamable HTTP, without sessions. A key of the node is sent as a bearer token; it decides which spaces the tools can use. Batches of messages are refused.',
        headers: Type.Object(SpaceHeader),
        querystring: McpQuery,
        body: Type.Unknown(),
        response: {
          200: {
            description: 'A JSON-RPC response, as JSON or as one server-sent event.',
            content: { 'application/json': { schema: Type.Unknown() }, 'text/event-stream': { schema: Type.String() } },
          },
          202: Type.Null({ description: 'A notification was accepted.' }),
          400: refusal('The body is not a valid message, or names an unsupported version of the protocol.'),
          403: refusal('`forbidden`: The key does not allow this, or the header `Origin` names another site.'),
          404: refusal('The method of the message is unknown.'),
          406: refusal('The header `Accept` lacks `application/json` or `text/event-stream`.'),
          415: refusal('The body is not `application/json`.'),
        },
      },
    },
    async (request, reply) => {
      const { body } = request;
      const refused = Array.isArray(body) ? new RefusedMessage(rpcErrorCodes.invalidRequest, noBatches) : body;
      if (refused instanceof RefusedMessage) {
        reply.code(400).type('application/json').serializer(String);
        return wellFormedJson(JSON.stringify(refused.response));
      }
      const parsedBody = await withObjectArguments(body, (json) => readMessage(Buffer.from(json)));
      request.headers[ownersHeader] = 'own' satisfies OwnersView;
      const connection = connectionOf(request.headers['x-memory-space'], request.query);
      load ??= responder(context);
      const signal = signalOfCall(reply);
      const respond = await load;
      const run = async (): Promise<string> => {
        const response = await respond(request as FastifyRequest, parsedBody, connection, signal);
        reply.code(response.status as 200).serializer(String);
        void reply.headers(response.headers);
        return wellFormedJson(response.body);
      };
      // The protocol costs more than most operations, so a message is admitted as a whole first.
      const space = connection.lockedSpace ?? spaceArgumentOf(parsedBody) ?? connection.space ?? 'default';
      const caller = callerOf(request as FastifyRequest, signal);
      return context.queues.admit('mcp', { space, items: 1, caller, run: () => turnForShortWork().then(run) });
    },
  );
}

/** Aborts if the agent leaves before its response, or has waited too long. */
function signalOfCall({ raw }: Pick<FastifyReply, 'raw'>): AbortSignal {
  const ended = new AbortController();
  const timer = setTimeout(() => ended.abort(), callMsMax).unref();
  raw.once('close', () => {
    clearTimeout(timer);
    if (!raw.writableEnded) ended.abort();
  });
  return ended.signal;
}

async function responder(context: RouteContext): Promise<Respond> {
  const [{ Exchanges }, { memoriesOf }] = await Promise.all([
    import('./exchanges.js'),
    import('@engram/agents/mcp/memories-of'),
  ]);
  const exchanges = new Exchanges();
  return (request, message, { space, ...options }, signal) => {
    const operations = context.memoryFor(request, signal);
    const memories = memoriesOf(operations, (operation, work) => measured(context, operation, work), space);
    const access = { memories, author: request.client?.name, ...options };
    return exchanges.respondTo({ headers: request.headers, url: request.url, message, access, signal });
  };
}
