/** How one request reaches a node and its response comes back. All else is the same in every runtime. */
import { EngramError } from './engram-error.js';

/** What `fetch` needs to do. */
export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export interface Sent {
  readonly method?: string;
  readonly headers: Record<string, string>;
  readonly body?: string | undefined;
  readonly signal: AbortSignal;
}

export interface Received {
  readonly status: number;
  /** @param name In lower case. */
  readonly header: (name: string) => string | null | undefined;
  readonly text: string;
}

/**
 * Follows no redirection: nodes never redirect, and whoever does would get the memory. Rejects as `fetch` does, with the error of the
 * network as the cause.
 */
export type Transport = (url: string, sent: Sent) => Promise<Received>;

/** A page of the longest memories is smaller. */
const answerBytesMax = 64 * 1_048_576;

export function overFetch(fetch: Fetch): Transport {
  return async (url, sent) => {
    const response = await fetch(url, { ...sent, redirect: 'manual' } as RequestInit);
    return { status: response.status, header: (name) => response.headers.get(name), text: await textOf(response) };
  };
}

/** A small compressed answer can be long. */
export async function textOf({ body }: Response): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  let bytes = 0;
  const chunks = body?.getReader();
  for (let part = await chunks?.read(); part?.value !== undefined; part = await chunks!.read()) {
    bytes += part.value.length;
    if (bytes > answerBytesMax) {
      await chunks!.cancel();
      throw tooLong();
    }
    text += decoder.decode(part.value, { stream: true });
  }
  return text + decoder.decode();
}

/** The parts of Node.js that are used here. The package is compiled without its types. */
interface NodeProcess {
  getBuiltinModule(name: string): { request(url: string, options: object): NodeRequest };
}

interface NodeRequest {
  on(event: 'response', listener: (response: NodeResponse) => void): void;
  on(event: 'error', listener: (error: unknown) => void): void;
  end(body: string | undefined): void;
  destroy(error: unknown): void;
}

interface NodeResponse {
  readonly statusCode: number;
  readonly headers: Readonly<Record<string, string | undefined>>;
  setEncoding(encoding: 'utf8'): void;
  on(event: 'data' | 'end' | 'error', listener: (value: string) => void): void;
}

/** Other runtimes imitate `node:http` with their `fetch`, or lack it. */
export const isNode = (): boolean => globalThis.navigator?.userAgent?.startsWith('Node.js') === true;

/** In Node.js, `fetch` takes about five times as much CPU. The global agents keep connections open, and obey `NODE_USE_ENV_PROXY`. */
export const overNodeHttp: Transport = (url, { method, headers, body, signal }) =>
  new Promise((resolve, reject) => {
    const { process } = globalThis as unknown as { readonly process: NodeProcess };
    const http = process.getBuiltinModule(/^https/i.test(url) ? 'node:https' : 'node:http');
    const request = http.request(url, { method, headers });
    const fail = (cause: unknown): void =>
      reject(cause instanceof EngramError ? cause : new Error('the request failed', { cause }));
    // The option `signal` costs more than this.
    signal.addEventListener('abort', () => request.destroy(signal.reason));
    request.on('error', fail);
    request.on('response', (response) => {
      let text = '';
      response.setEncoding('utf8');
      response.on('error', fail);
      response.on('data', (part) => {
        text += part;
        if (text.length > answerBytesMax) request.destroy(tooLong());
      });
      response.on('end', () =>
        resolve({ status: response.statusCode, header: (name) => response.headers[name], text }),
      );
    });
    request.end(body);
  });

function tooLong(): EngramError {
  return new EngramError('payload_too_large', `the response has more than ${answerBytesMax} bytes`, {
    hint: 'Ask for fewer memories at once.',
  });
}
