import { plusMs, type Instant } from '@engram/kernel';
import { Deadlines } from '../deadlines.js';
import type { StreamId } from '../messages.js';
import type { CallContext } from './call-context.js';
import type { Dialer, Found, Search } from './dialer.js';
import { encodeCallFrame } from './frames.js';
import { readOpening, type Opening } from './hello.js';

interface Tunnel {
  readonly caller: StreamId;
  search: Search | undefined;
  /** Undefined until the member has responded. */
  member: StreamId | undefined;
}

/**
 * The connections that this node relays. After the hello, it passes the frames of one stream to another unchanged, so the two
 * ends keep their own ids and flow control. Their window also bounds what waits in the sockets of this node.
 */
export class Tunnels {
  readonly #context: CallContext;
  readonly #dialer: Dialer;
  readonly #tunnels = new Set<Tunnel>();
  readonly #byStream = new Map<StreamId, Tunnel>();
  readonly #deadlines = new Deadlines<Tunnel>();

  constructor(context: CallContext, dialer: Dialer) {
    this.#context = context;
    this.#dialer = dialer;
  }

  get nextDeadline(): Instant | undefined {
    return this.#deadlines.next;
  }

  accept(stream: StreamId, { readsTerms }: Opening, now: Instant): void {
    const { membership, limits, tag } = this.#context;
    if (this.#tunnels.size >= limits.tunnelsMax) return this.#context.emit({ kind: 'close-stream', stream });
    const tunnel: Tunnel = { caller: stream, search: undefined, member: undefined };
    this.#tunnels.add(tunnel);
    this.#byStream.set(stream, tunnel);
    const welcome = encodeCallFrame({ tag, credit: 0, message: this.#context.welcome(readsTerms) });
    this.#context.emit({ kind: 'send-stream', stream, bytes: welcome });
    this.#deadlines.set(tunnel, plusMs(now, 2 * membership.options.streamTimeoutMs));
  }

  /** Returns false if the stream belongs to no tunnel. */
  received(stream: StreamId, bytes: Uint8Array, now: Instant): boolean {
    const tunnel = this.#byStream.get(stream);
    if (!tunnel) return false;
    if (tunnel.member === undefined) this.#connect(tunnel, bytes, now);
    else this.#pass(tunnel, stream === tunnel.caller ? tunnel.member : tunnel.caller, bytes, now);
    return true;
  }

  closed(stream: StreamId): void {
    const tunnel = this.#byStream.get(stream);
    if (tunnel) this.#close(tunnel);
  }

  wake(now: Instant): void {
    for (const tunnel of this.#deadlines.due(now)) this.#close(tunnel);
  }

  stop(): void {
    for (const tunnel of this.#tunnels) this.#close(tunnel);
  }

  /** The caller's first frame must be a hello for another known member, and no frame may follow before the response. */
  #connect(tunnel: Tunnel, bytes: Uint8Array, now: Instant): void {
    const { membership } = this.#context;
    const hello = tunnel.search ? undefined : readOpening(this.#context, bytes);
    const member = hello?.kind === 'hello' ? membership.member(hello.target) : undefined;
    if (!hello || !member || member.id === membership.self().id) return this.#close(tunnel);
    tunnel.search = this.#dialer.start(
      {
        member,
        purpose: 'tunnel',
        hello,
        onFound: (found, at) => this.#connected(tunnel, found, at),
        onFailed: () => this.#close(tunnel),
      },
      now,
    );
  }

  #connected(tunnel: Tunnel, { stream, response }: Found, now: Instant): void {
    tunnel.search = undefined;
    tunnel.member = stream;
    this.#byStream.set(stream, tunnel);
    this.#pass(tunnel, tunnel.caller, response, now);
  }

  #pass(tunnel: Tunnel, stream: StreamId, bytes: Uint8Array, now: Instant): void {
    this.#context.emit({ kind: 'send-stream', stream, bytes });
    // A caller closes an idle connection sooner, and pings one on which it waits.
    this.#deadlines.set(tunnel, plusMs(now, 2 * this.#context.limits.idleMs));
  }

  #close(tunnel: Tunnel): void {
    if (tunnel.search) this.#dialer.cancel(tunnel.search);
    this.#tunnels.delete(tunnel);
    this.#deadlines.delete(tunnel);
    for (const stream of [tunnel.caller, tunnel.member]) {
      if (stream === undefined) continue;
      this.#byStream.delete(stream);
      this.#context.emit({ kind: 'close-stream', stream });
    }
  }
}
