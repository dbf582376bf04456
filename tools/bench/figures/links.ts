/** The cost of links between nodes: frames on a replication stream, compared with a plain gRPC stream. */
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { PeerLinks } from '@engram/cluster/node';
import { parseClusterId, parseNodeId } from '@engram/kernel';
import * as grpc from '@grpc/grpc-js';
import type { Figure, Finding } from '../figure.js';
import { interleavedRatio, median, noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';

const ENTRIES_OF_BATCH = 64;
/** The size of a small memory in the log. */
const ENTRY_BYTES = 256;
/** Maximum number of frames in flight. It applies to both subjects, so that neither measures its buffers. */
const FRAMES_UNDERWAY = 256;

const loads = [
  { label: 'frames of 1 KiB', bytes: 1_024, entries: 1 },
  { label: `batches of ${ENTRIES_OF_BATCH} entries`, bytes: ENTRIES_OF_BATCH * ENTRY_BYTES, entries: ENTRIES_OF_BATCH },
] as const;

/** Sends frames in one direction. `received` is called for each frame that arrives. */
interface Pipe {
  send(frame: Uint8Array): void;
  received: () => void;
  close(): Promise<void>;
}

export async function measureLinks({ sizes, progress }: BenchContext): Promise<Figure> {
  const bars: Figure['bars'][number][] = [];
  const findings: Finding[] = [];
  let noise: Figure['noise'] | undefined;
  for (const { label, bytes, entries } of loads) {
    const frame = new Uint8Array(bytes).fill(7);
    const bare = await barePipe();
    const links = await linkedPipe();
    try {
      const [base, ours]: [Round[], Round[]] = [[], []];
      for (const pipe of [bare, links]) await measured(pipe, frame, sizes.warmUpMs / 4);
      for (let round = 0; round < sizes.rounds; round += 1) {
        progress(`links, ${label}, round ${round + 1} of ${sizes.rounds}`);
        base.push(await measured(bare, frame, sizes.roundMs / 2));
        ours.push(await measured(links, frame, sizes.roundMs / 2));
      }
      base.push(await measured(bare, frame, sizes.roundMs / 2));
      const [baseRates, rates] = [base, ours].map((rounds) => rounds.map(({ perSecond }) => perSecond)) as [
        number[],
        number[],
      ];
      const [baseMicros, micros] = [base, ours].map((rounds) => rounds.map(({ microsEach }) => microsEach)) as [
        number[],
        number[],
      ];
      const rate = interleavedRatio(rates, baseRates);
      const cost = interleavedRatio(micros, baseMicros);
      bars.push(
        { label: `bare gRPC stream, ${label}`, perSecond: baseRates, serverMicros: median(baseMicros) },
        { label: `links between nodes, ${label}`, perSecond: rates, serverMicros: median(micros) },
      );
      findings.push({
        label: `links ÷ bare stream, ${label}`,
        value: rate.value,
        unit: '×',
        range: [rate.lowest, rate.highest],
      });
      findings.push({
        label: `processor time of a frame, links ÷ bare stream, ${label}`,
        value: cost.value,
        unit: '×',
        range: [cost.lowest, cost.highest],
      });
      if (entries > 1)
        findings.push({
          label: 'processor time of 1000 entries by the links',
          value: median(micros) / entries,
          unit: 'ms',
        });
      noise ??= { ...noiseOf(baseRates), baseline: `frames per second of a bare stream, ${label}`, unit: '/s' };
    } finally {
      await bare.close();
      await links.close();
    }
  }
  return {
    name: 'links',
    title: 'Frames between two nodes, one stream over loopback',
    bars,
    findings,
    noise: noise!,
    notes: [
      `Both ends run in one process, so a second includes the work of sender and receiver. At most ${FRAMES_UNDERWAY} frames are in flight. The bare stream checks nothing, limits nothing and passes on the bytes that it was given; a link copies them into a frame, counts the waiting bytes, and sends the frames of a turn together over a plain TCP connection.`,
    ],
  };
}

interface Round {
  readonly perSecond: number;
  /** Processor time of both ends per frame. The load of the machine hardly affects it. */
  readonly microsEach: number;
}

function measured(pipe: Pipe, frame: Uint8Array, ms: number): Promise<Round> {
  return new Promise((done) => {
    const cpu = process.cpuUsage();
    const startedAt = performance.now();
    let [sent, arrived] = [0, 0];
    const fill = (): void => {
      while (sent - arrived < FRAMES_UNDERWAY) {
        sent += 1;
        pipe.send(frame);
      }
    };
    let over: number | undefined;
    pipe.received = () => {
      arrived += 1;
      if (over === undefined && performance.now() - startedAt >= ms)
        over = arrived / ((performance.now() - startedAt) / 1_000);
      // Frames in flight must not count in the next round.
      if (over === undefined) fill();
      else if (arrived === sent) {
        const { user, system } = process.cpuUsage(cpu);
        done({ perSecond: over, microsEach: (user + system) / arrived });
      }
    };
    fill();
  });
}

async function barePipe(): Promise<Pipe> {
  const same = (bytes: Buffer): Buffer => bytes;
  const path = '/bare.Frames/Stream';
  const method = {
    path,
    requestStream: true,
    responseStream: true,
    requestSerialize: same,
    requestDeserialize: same,
    responseSerialize: same,
    responseDeserialize: same,
  };
  const host = new grpc.Server();
  const pipe: Pipe = {
    send: (frame) => void call.write(frame),
    received: () => undefined,
    close: async () => (call.cancel(), client.close(), host.forceShutdown()),
  };
  host.addService(
    { stream: method },
    {
      stream: (call: grpc.ServerDuplexStream<Buffer, Buffer>) => {
        call.on('error', () => undefined);
        call.on('data', () => pipe.received());
      },
    },
  );
  const client = new grpc.Client(`127.0.0.1:${await listening(host)}`, grpc.credentials.createInsecure());
  const call = client.makeBidiStreamRequest(
    path,
    (frame: Uint8Array) => Buffer.from(frame.buffer, frame.byteOffset, frame.byteLength),
    same,
  );
  call.on('error', () => undefined);
  return pipe;
}

async function linkedPipe(): Promise<Pipe> {
  const [near, far] = [parseNodeId('near'), parseNodeId('far')];
  const pipe: Pipe = {
    send: (frame) => void links.send(stream, frame),
    received: () => undefined,
    close: async () => (await links.close(), await others.close(), void host.close()),
  };
  let opened: (stream: number) => void = () => undefined;
  const nothing = (): void => undefined;
  const common = {
    clusterId: () => parseClusterId('bench'),
    maxMessageBytes: 4 * 1024 * 1024,
    log: { info: nothing, warn: nothing },
    onControl: nothing,
  };
  const others = new PeerLinks({
    ...common,
    self: far,
    addressOf: () => undefined,
    replication: {
      opened: nothing,
      failed: nothing,
      accepted: nothing,
      receiving: nothing,
      closed: nothing,
      received: () => pipe.received(),
    },
  });
  const host = createServer({ noDelay: true }, (socket) => others.accept(socket, 'loopback'));
  await once(host.listen(0, '127.0.0.1'), 'listening');
  const address = `127.0.0.1:${(host.address() as AddressInfo).port}`;
  const links = new PeerLinks({
    ...common,
    self: near,
    addressOf: () => address,
    replication: {
      opened: (_peer: string, made: number) => opened(made),
      failed: nothing,
      accepted: nothing,
      receiving: nothing,
      closed: nothing,
      received: nothing,
    },
  });
  const stream = await new Promise<number>((resolve) => {
    opened = resolve;
    links.openStream(far);
  });
  return pipe;
}

function listening(host: grpc.Server): Promise<number> {
  return new Promise((resolve, reject) => {
    host.bindAsync('127.0.0.1:0', grpc.ServerCredentials.createInsecure(), (error, port) =>
      error === null ? resolve(port) : reject(error),
    );
  });
}
