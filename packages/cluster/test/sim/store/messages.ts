/** The workloads of `publish` and `subscribe`, and of Socket.IO. */
import { Server } from 'socket.io';
import { socketIoAdapter } from '../../../src/adapters/socket-io.js';
import type { Client } from '../../../src/open/client/client.js';
import type { Deployment, Instance } from './deployment.js';
import type { Trial, Workload } from './trial.js';

/** Its text is its index among all messages. */
interface Message {
  readonly sender: Client;
  /** `trial.losses` when the call succeeded. */
  acknowledgedIn?: number;
  isRefused?: boolean;
}

/** The part of a subscription from its beginning, or from an `onMissed`, to the next. */
interface Span {
  readonly process: Instance;
  readonly firstMessage: number;
  readonly losses: number;
  readonly heard: Set<number>;
}

interface Subscriber {
  span?: Span;
  end?: () => Promise<void>;
}

/** A subscriber gets each sender's messages once and in order, and misses none without being told. */
export function topics(trial: Trial<Deployment>): Workload {
  const { random, cluster: world } = trial;
  const [messages, spans, subscribers] = [[] as Message[], [] as Span[], new Map<Client, Subscriber>()];

  async function publish(sender: Client): Promise<number> {
    const message: Message = { sender };
    const text = `${messages.push(message) - 1}`;
    const count = await sender.publish('topic', random.pick([text, Buffer.from(text)])).catch((error) => {
      message.isRefused = !error.details?.indeterminate;
      throw error;
    });
    message.acknowledgedIn = trial.losses;
    return count;
  }

  async function subscribe(cluster: Client, process: Instance): Promise<void> {
    const [subscriber, last] = [{} as Subscriber, new Map<Client, number>()];
    const begin = (): unknown =>
      spans.push(
        (subscriber.span = { process, firstMessage: messages.length, losses: trial.losses, heard: new Set() }),
      );
    function hear(message: string | Uint8Array): void {
      const number = Number(`${message}`);
      const { sender } = messages[number]!;
      if (subscribers.get(cluster) !== subscriber)
        return trial.violate(`topics: ${process.id} hears ${number} unsubscribed`);
      if (number <= (last.get(sender) ?? -1))
        trial.violate(`topics: ${process.id} hears ${number} after ${last.get(sender)}`);
      last.set(sender, number);
      subscriber.span!.heard.add(number);
      trial.count('messages heard');
    }
    subscriber.end = await cluster.subscribe('topic', hear, { onMissed: () => (trial.count('onMissed'), begin()) });
    subscribers.set(cluster, subscriber);
    begin();
  }

  async function step(cluster: Client, process: Instance): Promise<unknown> {
    const subscriber = subscribers.get(cluster);
    if (!subscriber) return subscribe(cluster, process);
    if (random.chance(0.9)) return Promise.all([publish(cluster), publish(cluster)]);
    subscribers.delete(cluster);
    return subscriber.end!();
  }

  /** A span owes a message if it still lasts, or has a later one of the same sender. */
  function judge(span: Span): void {
    const { process, firstMessage, losses, heard } = span;
    const lasts = trial.processes.includes(process) && subscribers.get(process.cluster)?.span === span;
    const lastOf = new Map([...heard].map((number) => [messages[number]!.sender, number]));
    for (const [number, { sender, acknowledgedIn, isRefused }] of messages.entries()) {
      const isOwed =
        number >= firstMessage && acknowledgedIn === losses && (lasts || number < (lastOf.get(sender) ?? 0));
      if (isOwed && !heard.has(number)) trial.violate(`topics: ${process.id} has missed ${number}, and was not told`);
      if (isRefused && heard.has(number)) trial.violate(`topics: ${process.id} has heard ${number}, which was refused`);
    }
  }

  return {
    start: (cluster, process) =>
      void subscribe(cluster, process)
        .catch(() => undefined)
        .then(() => trial.repeat(process, 2_000, () => step(cluster, process))),
    async check() {
      const { processes } = trial;
      for (const process of processes)
        if (!subscribers.has(process.cluster)) await trial.on(process, () => subscribe(process.cluster, process));
      // A subscriber that has lost power counts until its silence is noticed.
      for (const endsAtMs = world.nowMs + 45_000; ; await world.run(1_000)) {
        const [sender, number] = [random.pick(processes), messages.length];
        const count = await trial.on(sender, () => publish(sender.cluster));
        const haveHeard = (): boolean =>
          processes.every(({ cluster }) => subscribers.get(cluster)!.span!.heard.has(number));
        if (count === processes.length && (await world.run(2_000, haveHeard))) break;
        if (world.nowMs > endsAtMs)
          return trial.violate(`topics: ${count} of ${processes.length} subscribers in the end`);
      }
      spans.forEach(judge);
    },
  };
}

/** A server of Socket.IO, whose messages are numbered from 1. */
interface Emitter {
  readonly process: Instance;
  emitted: number;
  /** Of each server, the last message that the present client has, or that was emitted before it connected. */
  readonly owedAfter: Map<Emitter, number>;
  /** The servers that this one has heard after the events. */
  readonly resumed: Set<Emitter>;
  emit(): void;
}

/** A server gets each other's messages once and in order. A client misses none that was emitted while it was connected. */
export function socketIo(trial: Trial<Deployment>): Workload {
  const emitters: Emitter[] = [];

  /** Stands in for a socket that reconnects at once, because no client can connect in a simulation. */
  function connect(io: Server, own: Emitter): void {
    for (const from of emitters) own.owedAfter.set(from, from.emitted);
    function close(): void {
      trial.count('reconnections of Socket.IO');
      connect(io, own);
    }
    io.sockets.sockets.set('client', { conn: { close } } as never);
    void io.sockets.adapter.addAll('client', new Set(['client']));
  }

  return {
    start(cluster, process) {
      const io = new Server({ adapter: socketIoAdapter(cluster, { onError: () => undefined }) });
      const id = emitters.length;
      const emit = (): unknown => io.serverSideEmit('number', id, ++own.emitted, trial.phase === 'over');
      const own: Emitter = { process, emitted: 0, owedAfter: new Map(), resumed: new Set(), emit };
      const heard = new Map<Emitter, number>();
      io.on('number', (sender: number, number: number, isOver: boolean) => {
        const from = emitters[sender]!;
        const before = heard.get(from) ?? 0;
        const owedAfter = own.owedAfter.get(from) ?? 0;
        if (number <= before || number > owedAfter + 1) {
          const last = Math.max(before, owedAfter);
          trial.violate(`Socket.IO: ${process.id} hears ${number} after ${last} at ${trial.cluster.nowMs}`);
        }
        heard.set(from, number);
        own.owedAfter.set(from, Math.max(owedAfter, number));
        if (isOver) own.resumed.add(from);
      });
      emitters.push(own);
      connect(io, own);
      void trial.repeat(process, 3_000, async () => emit());
    },
    async check() {
      const all = trial.processes.map((process) => emitters.findLast((each) => each.process === process)!);
      const hasSpread = (): boolean => {
        const unheard = all.filter((from) => all.some((to) => to !== from && !to.resumed.has(from)));
        for (const { emit } of unheard) emit();
        return unheard.length === 0;
      };
      if (!(await trial.cluster.run(15_000, hasSpread, 300))) trial.violate('Socket.IO: a server has not resumed');
    },
  };
}
