/** A connection of the workload `keys`. The client of node:http needs more CPU time for a read than a node does, so this one does less. */
import { connect, isIP, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { partialHeader } from '@engram/rpc/internal/headers';
import type { ApiClientOptions } from '@engram/contract/client/api-client';
import { trusted } from '@engram/contract/client/tls-transport';
import { AnswerReader } from './answer-reader.js';
import type { KeyMix, KeyRequest } from './key-mix.js';

/** Where the keys of a run are. Both names need no escapes in a URL or in JSON. */
export interface KeyPlace {
  readonly space: string;
  readonly prefix: string;
}

interface Response {
  /** Zero if there was none. */
  readonly status: number;
  readonly text: string;
  readonly isPartial: boolean;
}

const noResponse: Response = { status: 0, text: '', isPartial: false };
const partialLine = `\r\n${partialHeader}:`;

/** Has one request in flight at a time. It connects at the first one, and again after a failure. */
export class KeyConnection {
  readonly #target: ApiClientOptions;
  readonly #mix: KeyMix;
  readonly #place: KeyPlace;
  readonly #api: string;
  /** From the version of HTTP up to the end of the headers that every request has. */
  readonly #head: string;
  #socket: Socket | undefined;
  #resolve: ((response: Response) => void) | undefined;

  constructor(target: ApiClientOptions, mix: KeyMix, place: KeyPlace) {
    const { host, pathname } = new URL(target.url);
    const authorization = target.key === undefined ? '' : `authorization: Bearer ${target.key}\r\n`;
    this.#target = target;
    this.#mix = mix;
    this.#place = place;
    this.#api = `${pathname.replace(/\/+$/, '')}/api/v1`;
    this.#head = `HTTP/1.1\r\nhost: ${host}\r\n${authorization}`;
  }

  /** Resolves to the code of the failure, if any. A read can also be `partial`, or have a `wrong_value`. */
  async send(request: KeyRequest): Promise<string | undefined> {
    if (request.kind === 'read') {
      const response = await this.#ask(this.#byKey('GET', request.key));
      if (response.isPartial) return 'partial';
      if (response.status !== 200) return codeOf(response);
      return this.#mix.isRight(request, response.text) ? undefined : 'wrong_value';
    }
    const { space, prefix } = this.#place;
    const body = `{"memory_space":"${space}","key":"${prefix}${request.key}","content":"${this.#mix.valueOf(request)}"}`;
    const headers = `${this.#head}content-type: application/json\r\ncontent-length: ${body.length}\r\n`;
    const response = await this.#ask(`POST ${this.#api}/memory ${headers}\r\n${body}`);
    const isStored = response.status === 201 || response.status === 200;
    const isRefused = response.status >= 400 && response.status < 500;
    this.#mix.settle(request, isStored ? 'acknowledged' : isRefused ? 'refused' : 'unknown');
    return isStored ? undefined : codeOf(response);
  }

  /** Resolves to whether the key is gone. */
  async forget(key: number): Promise<boolean> {
    return (await this.#ask(this.#byKey('DELETE', key))).status === 204;
  }

  close(): void {
    this.#socket?.destroy();
  }

  #byKey(method: string, key: number): string {
    const { space, prefix } = this.#place;
    return `${method} ${this.#api}/keyed-memory?space=${space}&key=${prefix}${key} ${this.#head}\r\n`;
  }

  #ask(request: string): Promise<Response> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#socket ??= this.#connect();
      this.#socket.write(request, 'latin1');
    });
  }

  #connect(): Socket {
    const socket = openSocket(this.#target);
    const reader = new AnswerReader((status, body, head) => {
      if (/\r\nconnection: close/i.test(head)) end();
      this.#settle({ status, text: body.toString('latin1'), isPartial: head.toLowerCase().includes(partialLine) });
    });
    const end = (): void => {
      this.#socket = undefined;
      socket.destroy();
    };
    const fail = (): void => {
      if (this.#socket !== socket) return;
      end();
      this.#settle(noResponse);
    };
    socket.setNoDelay().setTimeout(this.#target.timeoutMs ?? 30_000);
    socket.on('error', fail).on('close', fail).on('timeout', fail);
    return socket.on('data', (chunk: Buffer) => {
      try {
        reader.push(chunk);
      } catch {
        fail();
      }
    });
  }

  #settle(response: Response): void {
    const resolve = this.#resolve;
    this.#resolve = undefined;
    resolve?.(response);
  }
}

function openSocket({ url, ca, certificate }: ApiClientOptions): Socket {
  const { protocol, hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|\]$/g, '');
  if (protocol === 'http:') return connect({ host, port: Number(port || 80) });
  const name = isIP(host) === 0 ? { servername: host } : {};
  return connectTls({ ...trusted(ca, certificate), ...name, host, port: Number(port || 443) });
}

function codeOf({ status, text }: Response): string {
  if (status === 0) return 'unavailable';
  return /"code":"(\w+)"/.exec(text)?.[1] ?? `status ${status}`;
}
