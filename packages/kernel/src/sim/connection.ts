import { backoffMs } from '../timing.js';
import { codes, type SimContext } from './context.js';
import type { Address, SimStream, StreamClosed, StreamHandlers } from './env.js';
import type { FirewallRule } from './firewall.js';
import type { ProcessInstance } from './process-instance.js';
import type { Link } from './link.js';
import type { Machine } from './machine.js';
import type { Network } from './network.js';
import { SimEvent } from './timeline.js';
import { copyOf } from './copy-of.js';

/** The first wait before a retransmission. It doubles up to `retryMsMax`, as in the timer of a real kernel. */
const retryMsMin = 200;
const retryMsMax = 60_000;
/** The delay of everything that does not leave the machine. */
const localUs = 20;

/**
 *     a: connect -> syn -> b: accept        b: syn-ack -> a: onOpen
 *     a: write   -> data -> b: onData       (and the same the other way)
 *     a: end     -> fin -> b: onEnd         b: end -> fin -> a: onEnd; both: onClosed('ended')
 *     a: reset   -> rst -> b: onClosed('reset')
 *
 * `cut` is data of which only the beginning arrives. Both ends are then reset.
 */
type SegmentKind = 'syn' | 'syn-ack' | 'data' | 'fin' | 'rst' | 'cut';

/** The faults of a connection, drawn from the options of the link when it is opened. */
interface ConnectFaults {
  readonly refuse: boolean;
  readonly hang: boolean;
  loseReply: boolean;
}

const nothing = new Uint8Array(0);

/** One end of a connection, with all segments that it has sent and that the other end has not received yet. */
export class SimSocket implements SimStream {
  readonly id: number;
  readonly peer: Address;
  readonly machine: Machine;
  readonly life: ProcessInstance;
  handlers: StreamHandlers;
  other: SimSocket | undefined;

  readonly #context: SimContext;
  readonly #network: Network;
  readonly #verdict: ConnectFaults;
  readonly #connecting: boolean;
  #state: 'connecting' | 'open' | 'over' = 'connecting';
  /** Segments that were written before the connection was established. */
  #early: Segment[] = [];
  /** Segments that did not get through and will be sent again. Later segments queue behind them. */
  #stalled: Segment[] = [];
  #retries = 0;
  #waitingSince = 0;
  #lastArrival = 0;
  #unreadBytes = 0;
  #undelivered = 0;
  #wantsDrain = false;
  #finSent = false;
  #finDelivered = false;
  #finReceived = false;

  private constructor(
    id: number,
    peer: Address,
    machine: Machine,
    life: ProcessInstance,
    handlers: StreamHandlers,
    connecting: boolean,
    verdict: ConnectFaults,
    context: SimContext,
    network: Network,
  ) {
    this.id = id;
    this.peer = peer;
    this.machine = machine;
    this.life = life;
    this.handlers = handlers;
    this.#connecting = connecting;
    this.#verdict = verdict;
    this.#context = context;
    this.#network = network;
  }

  static connect(
    life: ProcessInstance,
    to: Address,
    handlers: StreamHandlers,
    context: SimContext,
    network: Network,
  ): SimSocket {
    const { machine } = life;
    const target = network.machineAt(to);
    const link = network.linkBetween(machine, target ?? machine);
    // All three are always drawn, so that a change of one option does not shift later draws.
    const isRefusedByLink = link.streamChance(link.options.streamRefuse);
    const hang = link.streamChance(link.options.streamHang);
    const loseReply = link.streamChance(link.options.streamLoseReply);
    const refuse = isRefusedByLink || network.ruleAgainst('connect', machine, target ?? machine, to)?.refuses === true;
    const end = new SimSocket(
      network.nextStreamId(),
      to,
      machine,
      life,
      handlers,
      true,
      { refuse, hang, loseReply },
      context,
      network,
    );
    if (!machine.holdStream(end)) {
      end.#finish('refused', localUs);
      return end;
    }
    machine.traffic.streamsOpened++;
    end.#send('syn', nothing);
    return end;
  }

  get open(): boolean {
    return this.#state !== 'over';
  }

  get unreadBytes(): number {
    return this.#unreadBytes;
  }

  write(bytes: Uint8Array): boolean {
    this.life.check();
    if (this.#state === 'over' || this.#finSent) return false;
    const link = this.#faultLink();
    if (this.#unreadBytes + bytes.length > link.options.streamBufferBytesMax) {
      this.#wantsDrain = true;
      return false;
    }
    this.#unreadBytes += bytes.length;
    this.machine.traffic.streamBytesOut += bytes.length;
    this.#sendData(bytes, link);
    return true;
  }

  end(): void {
    this.life.check();
    if (this.#state === 'over' || this.#finSent) return;
    this.#finSent = true;
    this.#send('fin', nothing);
  }

  reset(): void {
    this.life.check();
    if (this.#state === 'over') return;
    this.#sendReset();
    this.#finish('aborted', 0);
  }

  /**
   * The process of this end has died. Its kernel resets the stream, unless the machine has lost power. If the process had ended the
   * stream, the kernel goes on sending what was lost.
   */
  peerProcessDied(kernelLives: boolean): void {
    if (this.#state === 'over') return;
    if (kernelLives && this.#state === 'open' && this.#finSent && this.#stalled.length > 0) return;
    this.#state = 'over';
    if (kernelLives) this.#sendReset();
    this.#forgetSegments();
  }

  /** A segment of this end has arrived at the target machine. */
  arrived(segment: Segment): void {
    const target = segment.target as Machine;
    // A link refuses without the help of the process.
    if (target.blocked && !(segment.kind === 'syn' && this.#verdict.refuse)) {
      target.bufferSegment(segment);
      return;
    }
    if (segment.kind === 'syn') this.#reachListener(segment, target);
    else this.other?.receive(segment);
  }

  receive(segment: Segment): void {
    if (!this.life.alive && !this.machine.kernelAlive) return segment.sender.#stall(segment);
    if (!this.life.alive) this.#state = 'over';
    if (this.#state === 'over') {
      if (segment.kind !== 'rst') this.#sendReset();
      return;
    }
    segment.sender.#delivered(segment);
    this.#hash(codes.segment, segment.kind, segment.bytes);
    this.machine.enter();
    switch (segment.kind) {
      case 'syn-ack':
        return this.#opened();
      case 'data':
        return this.#take(segment.bytes);
      case 'cut':
        return this.#takeCut(segment.bytes);
      case 'fin':
        return this.#peerEnded();
      case 'rst':
        return this.#close('reset');
      case 'syn':
        return;
    }
  }

  /** The process of the receiving machine was killed before it read this segment. The segment is sent again. */
  unread(segment: Segment): void {
    if (segment.kind !== 'rst') this.#stall(segment);
  }

  /** Sends all stalled segments again, or gives up after the timeout. */
  retry(): void {
    if (!this.machine.kernelAlive) this.#state = 'over';
    if (this.#state === 'over') return;
    const timeoutUs = this.#faultLink().options.streamTimeoutMs * 1_000;
    if (this.#context.timeline.now - this.#waitingSince >= timeoutUs) return this.#finish('timeout', 0);
    const again = this.#stalled;
    this.#stalled = [];
    for (const segment of again) this.#transmit(segment);
  }

  notify(notice: 'drain' | StreamClosed): void {
    if (!this.life.alive) return;
    this.#hash(codes.streamNotice, notice, nothing);
    this.machine.enter();
    if (notice === 'drain') {
      if (this.#state !== 'over') this.handlers.onDrain?.();
      return;
    }
    this.handlers.onClosed?.(notice);
  }

  #reachListener(segment: Segment, target: Machine): void {
    if (this.#state === 'over') return;
    if (!target.kernelAlive) return this.#stall(segment);
    this.#delivered(segment);
    const { acceptor, life } = target;
    if (acceptor === undefined || life === undefined || this.#verdict.refuse)
      return this.#finish('refused', this.#delayFrom(target));
    const accepted = new SimSocket(
      this.#network.nextStreamId(),
      segment.source,
      target,
      life,
      {},
      false,
      this.#verdict,
      this.#context,
      this.#network,
    );
    if (!target.holdStream(accepted)) return this.#finish('refused', this.#delayFrom(target));
    this.other = accepted;
    accepted.other = this;
    accepted.#state = 'open';
    accepted.#hash(codes.segment, 'syn', nothing);
    accepted.#send('syn-ack', nothing);
    target.enter();
    accepted.handlers = acceptor(accepted, segment.source, this.peer);
  }

  #opened(): void {
    this.#state = 'open';
    const early = this.#early;
    this.#early = [];
    for (const segment of early) this.#transmit(segment);
    this.handlers.onOpen?.();
  }

  #take(bytes: Uint8Array): void {
    this.machine.traffic.streamBytesIn += bytes.length;
    this.handlers.onData?.(bytes);
  }

  #takeCut(bytes: Uint8Array): void {
    if (bytes.length > 0) this.#take(bytes);
    if (this.#state === 'over') return;
    this.#sendReset();
    this.#close('reset');
  }

  #peerEnded(): void {
    this.#finReceived = true;
    const other = this.other as SimSocket;
    other.#finDelivered = true;
    if (other.#finReceived) other.#finish('ended', localUs);
    this.handlers.onEnd?.();
    if (this.#finDelivered && this.#state !== 'over') this.#close('ended');
  }

  /** The other end has received a segment of this end. */
  #delivered(segment: Segment): void {
    if (segment.kind === 'rst') return; // A reset is not counted as undelivered.
    this.#undelivered--;
    this.#waitingSince = this.#context.timeline.now;
    this.#retries = 0;
    this.#unreadBytes -= segment.charged;
    if (!this.#wantsDrain || segment.charged === 0) return;
    this.#wantsDrain = false;
    this.#context.timeline.schedule(new Notice(this, 'drain'), this.#context.timeline.now + localUs, this.machine.ties);
  }

  #sendData(bytes: Uint8Array, link: Link): void {
    const cut = link.streamChance(link.options.streamReset);
    if (!this.#connecting && this.#verdict.loseReply) {
      this.#verdict.loseReply = false;
      this.#send('cut', nothing, bytes.length);
    } else if (cut && bytes.length > 0) {
      this.#send('cut', bytes.slice(0, link.streamBelow(bytes.length)), bytes.length);
    } else {
      this.#send('data', copyOf(bytes), bytes.length);
    }
  }

  #send(kind: SegmentKind, bytes: Uint8Array, charged = 0): void {
    if (this.#undelivered++ === 0) this.#waitingSince = this.#context.timeline.now;
    const segment = new Segment(this, this.machine.address, kind, bytes, charged);
    if (this.#state === 'connecting' && kind !== 'syn') this.#early.push(segment);
    else this.#transmit(segment);
  }

  #transmit(segment: Segment): void {
    if (this.#stalled.length > 0 || !this.#passes(segment)) this.#stall(segment);
  }

  /** Sends the segment. Returns false if it does not get through. */
  #passes(segment: Segment): boolean {
    const target = segment.kind === 'syn' ? this.#network.machineAt(this.peer) : this.other?.machine;
    const { timeline } = this.#context;
    if (target === undefined) return false;
    let at = timeline.now + localUs;
    if (target !== this.machine) {
      const link = this.#network.linkBetween(this.machine, target);
      const lost = link.streamChance(link.options.loss);
      const delayUs = link.streamDelayUs();
      const hung = this.#verdict.hang && segment.kind !== 'syn' && segment.kind !== 'syn-ack';
      const rule = this.#ruleAgainst(segment.kind, target);
      const isDropped = rule !== undefined && !(segment.kind === 'syn' && this.#verdict.refuse);
      if (lost || hung || isDropped || link.options.blocked) return false;
      at = link.enqueue(segment.bytes.length, timeline.now) + delayUs;
    }
    this.#lastArrival = Math.max(at, this.#lastArrival + 1);
    segment.target = target;
    timeline.schedule(segment, this.#lastArrival, this.machine.ties);
    return true;
  }

  #ruleAgainst(kind: SegmentKind, target: Machine): FirewallRule | undefined {
    if (!this.#connecting) return this.#network.ruleAgainst('reply', this.machine, target, this.other!.peer);
    return this.#network.ruleAgainst(kind === 'syn' ? 'connect' : 'request', this.machine, target, this.peer);
  }

  #stall(segment: Segment): void {
    if (this.#state === 'over') return;
    this.#stalled.push(segment);
    if (this.#stalled.length > 1) return;
    const { timeline } = this.#context;
    const givesUpAt = this.#waitingSince + this.#faultLink().options.streamTimeoutMs * 1_000;
    const retryUs = 1_000 * backoffMs(this.#retries, retryMsMin, retryMsMax);
    timeline.schedule(
      new Retry(this),
      Math.max(timeline.now, Math.min(timeline.now + retryUs, givesUpAt)),
      this.machine.ties,
    );
    this.#retries += 1;
  }

  /**
   * Resets the other end, if the link lets the reset through. A lost reset is not repeated until this end receives
   * another segment.
   */
  #sendReset(): void {
    const { other } = this;
    if (other === undefined) return;
    const { timeline } = this.#context;
    let at = timeline.now + localUs;
    if (other.machine !== this.machine) {
      const link = this.#network.linkBetween(this.machine, other.machine);
      const delayUs = link.streamDelayUs();
      if (link.options.blocked || this.#verdict.hang || this.#ruleAgainst('rst', other.machine)) return;
      at = timeline.now + delayUs;
    }
    const segment = new Segment(this, this.machine.address, 'rst', nothing, 0);
    segment.target = other.machine;
    timeline.schedule(segment, at, this.machine.ties);
  }

  /** Closes the stream from within an event of its own machine. */
  #close(why: StreamClosed): void {
    this.#state = 'over';
    this.#forgetSegments();
    this.machine.dropStream(this);
    this.handlers.onClosed?.(why);
  }

  /** Closes the stream and reports that in an event of its own, because other code may be running at the moment. */
  #finish(why: StreamClosed, afterUs: number): void {
    if (this.#state === 'over') return;
    this.#state = 'over';
    this.#forgetSegments();
    this.machine.dropStream(this);
    const { timeline } = this.#context;
    timeline.schedule(new Notice(this, why), timeline.now + afterUs, this.machine.ties);
  }

  #forgetSegments(): void {
    this.#early = [];
    this.#stalled = [];
    this.#unreadBytes = 0;
  }

  /** The link whose stream options apply: that of the direction in which the connection was opened. */
  #faultLink(): Link {
    const far = this.other?.machine ?? this.#network.machineAt(this.peer) ?? this.machine;
    return this.#connecting
      ? this.#network.linkBetween(this.machine, far)
      : this.#network.linkBetween(far, this.machine);
  }

  #delayFrom(far: Machine): number {
    return far === this.machine ? localUs : this.#network.linkBetween(far, this.machine).streamDelayUs();
  }

  #hash(code: number, what: string, bytes: Uint8Array): void {
    const { hash } = this.#context;
    hash.addWord(code);
    hash.addWord(this.id);
    hash.addText(what);
    hash.addBytes(bytes);
    if (!this.#context.wants('stream', this.machine.id)) return;
    const size = bytes.length > 0 ? ` of ${bytes.length} bytes` : '';
    this.#context.note(this.machine.id, `stream ${this.id} with ${this.peer}: ${what}${size}`);
  }
}

/** A piece of a stream in flight. */
export class Segment extends SimEvent {
  readonly sender: SimSocket;
  readonly source: Address;
  readonly kind: SegmentKind;
  readonly bytes: Uint8Array;
  /** The bytes that the segment takes of its sender's buffer. */
  readonly charged: number;
  target: Machine | undefined;

  constructor(sender: SimSocket, source: Address, kind: SegmentKind, bytes: Uint8Array, charged: number) {
    super();
    this.sender = sender;
    this.source = source;
    this.kind = kind;
    this.bytes = bytes;
    this.charged = charged;
  }

  fire(): void {
    this.sender.arrived(this);
  }

  override discarded(): void {
    this.sender.unread(this);
  }
}

class Retry extends SimEvent {
  readonly #end: SimSocket;

  constructor(end: SimSocket) {
    super();
    this.#end = end;
  }

  fire(): void {
    this.#end.retry();
  }
}

class Notice extends SimEvent {
  readonly #end: SimSocket;
  readonly #what: 'drain' | StreamClosed;

  constructor(end: SimSocket, what: 'drain' | StreamClosed) {
    super();
    this.#end = end;
    this.#what = what;
  }

  fire(): void {
    const { machine } = this.#end;
    if (machine.blocked) machine.bufferSegment(this);
    else this.#end.notify(this.#what);
  }
}
