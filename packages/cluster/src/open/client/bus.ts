import { after, EngramError, type Log } from '@engram/kernel';
import { unlessAborted, type ServiceHost } from '@engram/kernel/node';
import type { Devices } from '../devices.js';
import { hubPartition, type Delivery, type HubCall, type ResultOf } from '../protocol/messages.js';
import { closedError, type Router } from './router.js';

const joinMs = 10_000;
/** How long the members may take to subscribe again, after a hub has moved or failed. Their messages wait meanwhile. */
const rejoinMs = 3_000;
const retryMs = 100;

type Handler = (bytes: Uint8Array, context: { readonly from: string }) => Promise<void>;
type Member = { readonly name: string };

/** The `AdapterBus` of `@engram/swim/socket.io` for one topic: its members and messages come from the cluster's hub. */
export class Bus {
  readonly name: string;
  readonly host: ServiceHost;
  readonly members = { reachable: [] as readonly Member[], get: (name: string): boolean => this.#names.has(name) };
  isSending = (): boolean => false;
  readonly #topic: string;
  readonly #router: Router;
  readonly #devices: Devices;
  readonly #log: Log;
  readonly #onLeft = new Set<(event: { readonly member: Member }) => void>();
  #names = new Set<string>();
  #listed: readonly string[] = [];
  /** Members from before that, which the hub has not listed yet. */
  #awaited: readonly string[] = [];
  #cancelAwaiting: (() => void) | undefined;
  #joining: Promise<void> | undefined;
  #polls = 0;

  constructor(topic: string, host: ServiceHost, router: Router, devices: Devices, log: Log) {
    this.name = host.randomUUID();
    this.host = host;
    this.#topic = topic;
    this.#router = router;
    this.#devices = devices;
    this.#log = log;
  }

  /** The adapter asks only when it has something to send. */
  get joining(): Promise<void> | undefined {
    return this.#joining?.then(this.#devices.keepAlive());
  }

  drainWhile(isSending: () => boolean): void {
    this.isSending = isSending;
  }

  on(type: string, listener: (event: { readonly member: Member }) => void): () => void {
    if (type === 'left') this.#onLeft.add(listener);
    return () => void this.#onLeft.delete(listener);
  }

  async request(member: string, bytes: Uint8Array, { signal }: { readonly signal: AbortSignal }): Promise<unknown> {
    if (this.#router.isClosing) throw closedError();
    if (!this.#names.has(member)) throw new EngramError('route_not_found', `${member} has left.`);
    const base64 = Buffer.from(bytes).toString('base64');
    const posted = this.#call({ method: 'post', topic: this.#topic, member, from: this.name, base64 }).catch(
      (cause: Error) => {
        // The adapter would take the stop of a node for that of this process.
        throw new EngramError('unavailable', cause.message, { cause });
      },
    );
    return unlessAborted(posted, signal).finally(this.#devices.keepAlive());
  }

  handle(handler: Handler): () => void {
    const stopping = new AbortController();
    const joining: Promise<void> = new Promise<void>((resolve) => {
      const cancel = after(this.#devices.clock, joinMs, resolve);
      void this.#follow(handler, stopping.signal, () => (cancel(), resolve()));
    }).then(() => void (this.#joining === joining && (this.#joining = undefined)));
    this.#joining = joining;
    return () => {
      stopping.abort();
      this.#call({ method: 'unsubscribe', topic: this.#topic, member: this.name, poll: this.#polls }).catch(
        () => undefined,
      );
    };
  }

  async #follow(handler: Handler, signal: AbortSignal, onJoined: () => void): Promise<void> {
    let [stamp, taken, hasWarned] = ['', [] as number[], false];
    while (!signal.aborted && !this.#router.isClosing) {
      try {
        const delivery = await this.#call({
          method: 'receive',
          topic: this.#topic,
          member: this.name,
          poll: ++this.#polls,
          stamp,
          taken,
        });
        if (signal.aborted) break;
        this.#noteMembers(delivery, stamp);
        onJoined();
        [stamp, taken] = [delivery.stamp, delivery.messages.map(({ id }) => id)];
        await Promise.all(
          delivery.messages.map(async ({ from, base64 }) => handler(Buffer.from(base64, 'base64'), { from })),
        );
      } catch (error) {
        if (!(error as EngramError).retryable && !hasWarned) {
          hasWarned = true;
          this.#log.warn({ err: error }, 'Socket.IO gets no messages of other processes, and keeps trying');
        }
        // What has ended this subscription, such as a stall of the node, may have ended those of the others too.
        stamp = '';
        await this.#router.changed(retryMs);
      }
    }
    onJoined();
  }

  #noteMembers({ stamp, members }: Delivery, earlierStamp: string): void {
    if (!members) return;
    if (this.#names.size > 0 && hubOf(stamp) !== hubOf(earlierStamp)) {
      this.#awaited = [...this.#names];
      this.#cancelAwaiting?.();
      this.#cancelAwaiting = after(this.#devices.clock, rejoinMs, () => this.#setMembers(this.#listed, []));
    }
    this.#setMembers(
      members,
      this.#awaited.filter((name) => !members.includes(name)),
    );
  }

  #setMembers(listed: readonly string[], awaited: readonly string[]): void {
    const earlier = this.members.reachable;
    [this.#listed, this.#awaited, this.#names] = [listed, awaited, new Set([...listed, ...awaited])];
    this.members.reachable = [...this.#names].map((name) => ({ name }));
    for (const member of earlier)
      if (!this.#names.has(member.name)) for (const listener of this.#onLeft) listener({ member });
  }

  async #call<Made extends HubCall>(call: Made): Promise<ResultOf<Made>> {
    return this.#router.linkTo(this.#router.primaryOf(hubPartition)).call(call);
  }
}

const hubOf = (stamp: string): string => stamp.split(' ')[0]!;
