// What the adapter of Socket.IO must do under faults and deploys, for `simulateService`.
import assert from 'node:assert/strict';
import { openCluster } from '@engram/cluster';
import { simulateService, type ServiceTest, type SimulateServiceOptions } from '@engram/netsim';
import { createSwim } from '@engram/swim';
import { socketIoAdapter } from '@engram/swim/socket.io';
import { Server } from 'socket.io';

export interface Counts {
  heard: number;
  reconnections: number;
}

interface Sender {
  readonly name: string;
  emitted: number;
  /** Whether it has closed its server. One that was killed may have lost its last messages, unless another process has them. */
  hasClosed: boolean;
}

/** Stands in for a socket, because no client can connect in a simulation. */
interface Client {
  /** The last message of each sender that this client has, or that was emitted before it connected. */
  readonly last: Map<Sender, number>;
  problem?: string;
}

interface Service {
  readonly sender: Sender;
  client: Client | undefined;
  /** The last message of each sender that any client of this process has heard. */
  readonly heard: Map<Sender, number>;
  emit(): void;
  ready(): Promise<unknown>;
  close(): Promise<void>;
}

type Settings = Parameters<ServiceTest<Service>['start']>[0];

const key = Buffer.alloc(32, 5).toString('base64');
/** A client that connects to a new server within this time may have to reconnect. */
const startMs = 10_000;

const nodes = {
  async swim({ name, address, peers }: Settings) {
    const node = await createSwim({ cluster: 'io', name, listen: address, peers });
    await node.join();
    return { node, ready: async () => undefined, leave: () => node.leave().finally(() => node.close()) };
  },
  async openCluster({ address, peers }: Settings) {
    const node = openCluster({ directory: 'data', listen: address, peers, key });
    return { node, ready: () => node.ready(), leave: () => node.close() };
  },
};

export type Bus = keyof typeof nodes;

export async function runSocketIoTrial(bus: Bus, options: SimulateServiceOptions): Promise<Counts> {
  const counts = { heard: 0, reconnections: 0 };
  const isCalm = options.orchestrator !== undefined && !options.orchestrator.crash;
  await simulateService(() => socketIoTest(bus, isCalm, counts), options);
  return counts;
}

/** A client that stays connected has missed nothing. In a calm run, every client of a server that has started stays connected. */
function socketIoTest(bus: Bus, isCalm: boolean, counts: Counts): ServiceTest<Service> {
  const senders: Sender[] = [];

  function hear(service: Service, client: Client, packet: string): void {
    const [, at, number] = JSON.parse(packet.slice(1)) as [string, number, number];
    const sender = senders[at]!;
    const last = client.last.get(sender) ?? 0;
    if (number > last + 1) client.problem ??= `has ${number} of ${sender.name} after ${last}`;
    client.last.set(sender, Math.max(last, number));
    service.heard.set(sender, number);
    counts.heard++;
  }

  function connect(io: Server, service: Service, isStarting: () => boolean): void {
    const client: Client = { last: new Map(senders.map((sender) => [sender, sender.emitted])) };
    function close(): void {
      assert.ok(!isCalm || isStarting(), `the client of ${service.sender.name} must reconnect`);
      if (!isStarting()) counts.reconnections++;
      connect(io, service, isStarting);
    }
    const socket = {
      conn: { close },
      client: { writeToEngine: ([packet]: string[]) => hear(service, client, packet!) },
    };
    io.sockets.sockets.set('client', socket as never);
    void io.sockets.adapter.addAll('client', new Set(['client']));
    service.client = client;
  }

  return {
    async start(settings) {
      const { node, ready, leave } = await nodes[bus](settings);
      const openedAtMs = performance.now();
      const isStarting = (): boolean => performance.now() < openedAtMs + startMs;
      const onError = (error: unknown): void => assert.ok(!isCalm || isStarting(), error as Error);
      const io = new Server({ adapter: socketIoAdapter(node, { onError }) });
      const sender = { name: settings.name, emitted: 0, hasClosed: false };
      const at = senders.push(sender) - 1;
      let isClosing = false;
      const service: Service = {
        sender,
        client: undefined,
        heard: new Map(),
        emit: () => void (isClosing || io.emit('number', at, ++sender.emitted)),
        ready,
        async close() {
          isClosing = true;
          await io.sockets.adapter.close();
          sender.hasClosed = true;
          await leave();
        },
      };
      connect(io, service, isStarting);
      return service;
    },
    workload: (service) => service.emit(),
    invariant(services) {
      const owing = senders.filter(
        (sender) => services.some((each) => each.sender === sender) || (isCalm && sender.hasClosed),
      );
      for (const { client, sender: own } of services) {
        assert.ok(client, `${own.name} has no client yet`);
        assert.ok(!client.problem, `the client of ${own.name} ${client.problem}`);
        for (const sender of owing)
          assert.equal(
            client.last.get(sender) ?? 0,
            sender.emitted,
            `the client of ${own.name} lacks messages of ${sender.name}`,
          );
        for (const [sender, number] of services.flatMap(({ heard }) => [...heard]))
          assert.ok(
            (client.last.get(sender) ?? 0) >= number,
            `the client of ${own.name} lacks ${number} of ${sender.name}, which another process has got`,
          );
      }
    },
  };
}
