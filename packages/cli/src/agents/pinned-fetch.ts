import { Agent, request, type AgentOptions } from 'node:https';
import { EngramError, type Fetch } from '@engram/client';
import { send, tlsFaultOf, trusted } from '@engram/contract/client/tls-transport';

export interface Connection {
  readonly fetch: Fetch;
  readonly close: () => void;
}

/** Like `fetch`, for one server: only who has the key of this certificate is believed. */
export function pinnedFetch(certificate: string): Connection {
  return httpsFetch(trusted(undefined, certificate));
}

/** Like `fetch`, and trusts this authority if there is one. A refused certificate is an error that clients do not retry. */
export function remoteFetch(ca: string | undefined): Connection {
  const { fetch: call, close } = ca === undefined ? { fetch, close: () => undefined } : httpsFetch({ ca });
  return {
    fetch: (url, init) =>
      call(url, init).catch((cause: Error) => {
        const fault = tlsFaultOf(cause.cause ?? cause);
        if (fault === undefined) throw cause;
        const message = `the node at ${new URL(url).origin} cannot be used: ${fault.reason}`;
        throw new EngramError('unavailable', message, { hint: fault.hint, retryable: false, cause });
      }),
    close,
  };
}

function httpsFetch(options: AgentOptions): Connection {
  const agent = new Agent({ keepAlive: true, ...options });
  return {
    async fetch(url, { method = 'GET', headers, body, signal }) {
      const asked = request(url, {
        agent,
        method,
        headers: headers as Record<string, string>,
        ...(signal && { signal }),
      });
      const answer = await send(asked, body);
      const parts: Buffer[] = [];
      for await (const part of answer) parts.push(part as Buffer);
      const { statusCode: status = 500 } = answer;
      const given = Object.entries(answer.headers).map(([name, value]) => [name, String(value)] as [string, string]);
      return new Response(parts.length === 0 ? null : Buffer.concat(parts), { status, headers: given });
    },
    close: () => agent.destroy(),
  };
}
