/**
 * Carries the feed of a client that does not reach the broker, between the node that it reaches and the broker's node.
 *
 * Each end has one call in flight, which keeps the order, and repeats none: a failure ends the feed. A request is a list of frames:
 * a `call` with the `Heading`, any number of `push`, and an `error` if the feed has ended.
 */
import type { EngramError, NodeId } from '@engram/kernel';
import { encodeFrames, frameBytes, FrameDecoder, malformed, type Frame } from '../protocol/frames.js';
import { decodeJson, encodeJson, receivedError, sentError } from '../protocol/messages.js';
import { feedEnded, type FeedEnd } from './broker.js';

const requestBytes = 256 * 1024;
const waitingBytesMax = 16 * 1024 * 1024;

export interface TunnelPorts {
  readonly self: NodeId;
  /** Differs from that of an earlier process of this node. */
  readonly firstNumber: number;
  call(peer: NodeId, request: Buffer): Promise<unknown>;
  openAtBroker(client: FeedEnd): FeedEnd;
}

interface Heading {
  readonly id: string;
  /** Only in the first request. */
  readonly openedBy?: NodeId | undefined;
}

export class FeedTunnels {
  readonly #ports: TunnelPorts;
  readonly #tunnels = new Map<string, { readonly near: FeedEnd; readonly far: FeedEnd }>();
  #number: number;

  constructor(ports: TunnelPorts) {
    this.#ports = ports;
    this.#number = ports.firstNumber;
  }

  open(peer: NodeId, client: FeedEnd): FeedEnd {
    const { self } = this.#ports;
    const id = `${self} ${this.#number++}`;
    const far = this.#farEnd(peer, { id, openedBy: self });
    this.#tunnels.set(id, { near: client, far });
    return far;
  }

  /** Takes a request of the other end. @throws EngramError, which ends the feed there */
  receive(request: Buffer): void {
    const [heading, ...frames] = new FrameDecoder().read(request);
    if (heading?.kind !== 'call') throw malformed('a feed without a heading');
    const { id, openedBy } = decodeJson<Heading>(heading.body);
    if (openedBy !== undefined) {
      const far = this.#farEnd(openedBy, { id });
      this.#tunnels.set(id, { near: this.#ports.openAtBroker(far), far });
    }
    const near = this.#tunnels.get(id)?.near;
    if (!near) throw feedEnded('the connection between two nodes was lost');
    for (const { kind, body } of frames)
      if (kind === 'push') near.push(body);
      else this.#endHere(id, receivedError(decodeJson(body)));
  }

  endAll(why: EngramError): void {
    for (const { near, far } of this.#tunnels.values()) for (const each of [far, near]) each.end(why);
  }

  #endHere(id: string, why: EngramError): void {
    const tunnel = this.#tunnels.get(id);
    this.#tunnels.delete(id);
    tunnel?.near.end(why);
  }

  #farEnd(peer: NodeId, { id, openedBy }: Heading): FeedEnd {
    const waiting: Frame[] = [];
    let [waitingBytes, isSending] = [0, false];
    const sendAll = async (): Promise<void> => {
      // The messages of one read share a request.
      await undefined;
      do {
        let [count, bytes] = [0, 0];
        while (count < waiting.length && bytes < requestBytes) bytes += frameBytes(waiting[count++]!);
        waitingBytes -= bytes;
        const heading: Frame = { kind: 'call', id: 0, body: encodeJson({ id, openedBy }) };
        openedBy = undefined;
        await this.#ports.call(peer, encodeFrames([heading, ...waiting.splice(0, count)]));
      } while (waiting.length > 0);
      isSending = false;
    };
    const send = (...frames: readonly Frame[]): void => {
      for (const frame of frames) waitingBytes += frameBytes(frame);
      waiting.push(...frames);
      if (waitingBytes > waitingBytesMax) this.#endHere(id, feedEnded('too many wait between two nodes'));
      if (isSending) return;
      isSending = true;
      sendAll().catch((error: EngramError) => this.#endHere(id, error));
    };
    if (openedBy !== undefined) send();
    return {
      push: (body) => send({ kind: 'push', id: 0, body }),
      end: (why) => void (this.#tunnels.delete(id) && send({ kind: 'error', id: 0, body: encodeJson(sentError(why)) })),
    };
  }
}
