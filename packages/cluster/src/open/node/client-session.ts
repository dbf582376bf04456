import { EngramError, type Clock } from '@engram/kernel';
import type { ByteStream } from '@engram/peers';
import { isWrite, type Command } from '../../core/store/commands.js';
import { decodeRequest } from '../../node/store/store-codec.js';
import { packedBytesMax } from '../../node/store/store-values.js';
import { Channel } from '../protocol/channel.js';
import { FrameBatcher } from '../protocol/frame-batcher.js';
import { malformed, type Frame } from '../protocol/frames.js';
import { decodeCall, encodeJson, sentError, type Call } from '../protocol/messages.js';
import { feedEnded, type FeedEnd } from './broker.js';
import { noteMessage } from './dead-buffers.js';

/** What one connection may have open: of calls that the node works on, and as much again of those that wait for a change. */
export const clientBounds = { calls: 2_048, bytes: 16 * 1024 * 1024 };
/** While this much waits for a client, it gets an error in place of what it reads. At twice as much, it is cut off. */
const unsentBytesMax = 8 * 1024 * 1024;
const subscriptionsMax = 64;
const feedsMax = 2 * subscriptionsMax;
const keyBytesMax = 1 + 255 + 1_024;
/** Replicas walk through the numbers between a caller's oldest and newest write. */
const numbersApartMax = 2 ** 24;

/** What a node does for its clients. */
export interface ClientService {
  readonly partitions: number;
  view(): Buffer;
  /** Undefined if the command has to wait for anything. */
  storeAtOnce(partition: number, command: Command): Buffer | undefined;
  store(partition: number, command: Command): Promise<Buffer>;
  call(call: Call): Promise<Buffer>;
  openFeed(client: FeedEnd): FeedEnd;
}

/** A node's connection to one client. It bounds what that client can cost, and never waits for it. */
export class ClientSession {
  /** Whether a frame has arrived, which over TLS proves the key. */
  isProven = false;
  /** Counted by the owner, and reset by every sign of life. */
  silentRounds = 0;
  /** The last poll of each subscriber that uses this connection. */
  readonly subscriptions = new Map<string, Call<'unsubscribe'>>();
  readonly #channel: Channel;
  readonly #service: ClientService;
  /** By the id of their call. */
  readonly #feeds = new Map<number, FeedEnd>();
  readonly #working = { calls: 0, bytes: 0 };
  readonly #waiting = { calls: 0, bytes: 0 };

  constructor(stream: ByteStream, clock: Clock, service: ClientService, onClosed: () => void) {
    this.#service = service;
    this.#channel = new Channel(stream, new FrameBatcher(clock), {
      heard: () => (this.silentRounds = 0),
      received: (frame) => this.#receive(frame),
      closed: (reason) => {
        for (const feed of this.#feeds.values()) feed.end(feedEnded(reason));
        onClosed();
      },
    });
  }

  sendView(body: Buffer): void {
    if (this.isProven) this.#send({ kind: 'view', id: 0, body });
  }

  close(): void {
    this.#channel.close('the node has closed the connection');
  }

  #receive(frame: Frame): void {
    this.isProven = true;
    if (frame.kind === 'ping') return this.sendView(this.#service.view());
    if (frame.kind === 'push') {
      noteMessage(frame.body.length);
      return this.#feeds.get(frame.id)?.push(frame.body);
    }
    if (frame.kind === 'store') {
      const { partition, command } = decodeRequest(frame.body);
      if (!isBelow(partition, this.#service.partitions) || !isSound(command)) throw malformed('an impossible command');
      const body = this.#channel.unsentBytes < unsentBytesMax && this.#service.storeAtOnce(partition, command);
      if (body) return this.#send({ kind: 'result', id: frame.id, body });
      return this.#serve(frame, command.verb === 'await-change' ? 'wait' : isWrite(command) ? 'write' : 'read', () =>
        this.#service.store(partition, command),
      );
    }
    if (frame.kind !== 'call') throw malformed('a frame that only nodes send');
    const call = decodeCall(frame.body);
    if (call.method === 'feed') return this.#openFeed(frame.id);
    if (call.method === 'receive' || call.method === 'unsubscribe') this.#noteSubscription(call);
    this.#serve(frame, call.method === 'receive' || call.method === 'post' ? 'wait' : 'write', () =>
      this.#service.call(call),
    );
  }

  #openFeed(id: number): void {
    if (this.#feeds.has(id) || this.#feeds.size >= feedsMax) throw malformed('too many feeds');
    try {
      const feed = this.#service.openFeed({
        push: (body) => this.#send({ kind: 'push', id, body }),
        end: (why) => void (this.#feeds.delete(id) && this.#refuse(id, why)),
      });
      this.#feeds.set(id, feed);
    } catch (error) {
      this.#refuse(id, error);
    }
  }

  #noteSubscription({ method, topic, member, poll }: Call<'receive' | 'unsubscribe'>): void {
    if (method === 'unsubscribe') this.subscriptions.delete(`${member} ${topic}`);
    else this.subscriptions.set(`${member} ${topic}`, { method: 'unsubscribe', topic, member, poll });
    if (this.subscriptions.size > subscriptionsMax) throw malformed('too many subscriptions');
  }

  #serve({ id, body: { length } }: Frame, kind: 'read' | 'write' | 'wait', work: () => Promise<Buffer>): void {
    const waits = kind === 'wait';
    const open = waits ? this.#waiting : this.#working;
    if (open.calls >= clientBounds.calls || open.bytes >= clientBounds.bytes)
      return this.#refuse(
        id,
        overloaded(`has ${open.calls} ${waits ? 'watches' : 'calls'} of ${open.bytes} bytes open`),
      );
    open.calls++;
    open.bytes += length;
    const settled = (): void => {
      open.calls--;
      open.bytes -= length;
    };
    work().then(
      (body) => {
        settled();
        if (kind !== 'read' || this.#channel.unsentBytes < unsentBytesMax)
          this.#send({ kind: 'result', id, body }, !waits && open.calls === 0);
        else this.#refuse(id, overloaded('has too many unread responses'));
      },
      (error: unknown) => {
        settled();
        this.#refuse(id, error);
      },
    );
  }

  #refuse(id: number, error: unknown): void {
    this.#send({ kind: 'error', id, body: encodeJson(sentError(error)) });
  }

  #send(frame: Frame, isAlone = false): void {
    if (this.#channel.unsentBytes < 2 * unsentBytesMax) this.#channel.send(frame, isAlone);
    else this.close();
  }
}

/** Every replica runs a write, so it must be one that a client of ours could have made. */
function isSound(command: Command): boolean {
  const { key, number, lowestOpen, steps = [command] } = command;
  if (key.length > keyBytesMax || steps.some(({ value }) => value.length > packedBytesMax)) return false;
  return (
    !isWrite(command) ||
    (key.length > key.charCodeAt(0) && isBelow(lowestOpen, 2 ** 52) && isBelow(number - lowestOpen, numbersApartMax))
  );
}

const isBelow = (number: number, bound: number): boolean => Number.isInteger(number) && number >= 0 && number < bound;

const overloaded = (why: string): EngramError =>
  new EngramError('overloaded', `This process ${why} on one node.`, { hint: 'Await some calls before you make more.' });
