/**
 * Plans the nodes of a cluster: each limit asks for a number of nodes, and the largest number wins. The figures are measured
 * (docs/benchmarks.md); what lies outside of the measured range is a projection.
 */

/** What the cluster is for. */
export interface Needs {
  readonly memories: number;
  /** Average size of a memory as JSON, without its embedding. */
  readonly bytes: number;
  /** Of the embeddings. 0 without any. */
  readonly dimensions: number;
  /** Writes and recalls per second at the busiest time. */
  readonly writes: number;
  readonly recalls: number;
  /** Further requests per second, in the mix of `engram bench --workload keys`. If there are any, each memory has a key. */
  readonly keyRequests: number;
  /** Copies of each memory, the primary included. */
  readonly copies: number;
  /** Spaces that share the memories and requests equally. */
  readonly spaces: number;
  /** Nodes that may be away while everything goes on. */
  readonly failures: number;
  /** Share of processor and RAM that stays free. */
  readonly headroom: number;
  /** RAM and disk of a node, in bytes. */
  readonly ram: number;
  readonly disk: number;
  /** Complete backups that are kept. */
  readonly backups: number;
  /** How far back the archived log reaches, in seconds. */
  readonly archiveSeconds: number;
  /** Processor time on the machines of this cluster ÷ that of the measured machine. */
  readonly slowness: number;
  /** The nodes of the cluster that was observed. */
  readonly present?: readonly PresentNode[];
}

/** What a running node holds, and the RAM that it counts against its limit. */
export interface PresentNode {
  readonly memories: number;
  readonly usedBytes: number;
}

/** How many nodes one limit asks for. */
export interface Limit {
  readonly limit: 'copies' | 'processor' | 'ram' | 'disk';
  readonly nodes: number;
  readonly because: string;
}

export interface Plan {
  readonly nodes: number;
  /** The limit that asks for the most nodes. */
  readonly binds: Limit['limit'];
  readonly limits: readonly Limit[];
  /** What each node needs while `failures` nodes are away. */
  readonly node: {
    readonly cores: number;
    readonly ram_bytes: number;
    readonly disk_bytes: number;
    readonly memories: number;
  };
  /** Where backups are kept. 0 without any. */
  readonly backup_bytes: number;
  /** What more nodes cannot solve. */
  readonly problems: readonly string[];
}

/** Measured by `npm run bench -- aims` on the machine that docs/benchmarks.md describes. */
export const measured = {
  machine: 'two shared cores of a virtual machine, Node 24.24',
  /** Processor milliseconds of a write on a node that runs alone, and with three copies on all nodes together. */
  writeAloneMs: 0.15,
  writeThreeCopiesMs: 0.75,
  /** The same of a request in the mix of keys (Node 26): in the costliest minute of `endurance`, and in `key-mix`. Then its share of puts, and its largest cluster. */
  keyMix: { aloneMs: 0.22, threeCopiesMs: 0.65, putShare: 0.3, nodesMax: 3 },
  /** Of a recall by words from a space with so many memories: the mean time of one at a time, as its client sees it. */
  recalls: [
    { memories: 100_000, ms: 0.65 },
    { memories: 1_000_000, ms: 2 },
  ],
  /** What a cue with an embedding adds. */
  vectorRecall: { memories: 100_000, dimensions: 384, ms: 1.1 },
  /** A space with more vectors has codes of them in RAM, and no floats. */
  codes: { vectorsMin: 5_120, dimensionsMin: 32, bytesPerDimension: 5 / 8, bytes: 20 },
  /** The largest cluster of real processes. */
  nodesMax: 9,
  /** RAM of a process without memories, and of a memory without its embedding, in a store of a million. */
  processBytes: 150e6,
  memoryBytes: 364,
  /** What a key adds: its version, its term, and the list of its memory's terms (`endurance`). */
  keyBytes: 1_500,
  /** A small node keeps less garbage, so its process takes only this share of its RAM. */
  smallProcess: { share: 0.25, bytesMin: 75e6 },
  /** What the index of a space takes beyond that, unless the space is small and has no vectors (`npm run bench -- ram-plan`). */
  space: { perByte: 5.5, perRootOfBytes: 670 },
  smallSpace: { memoriesMax: 32, bytesMax: 8_192 },
  /** Size of the store and of the log ÷ size of the memories as JSON. */
  storeRatio: 1.1,
  logRatio: 1.2,
  /** `wal.retain_bytes` and `wal.segment_bytes`, because only whole segments are deleted. */
  logBytes: (128 + 64) * 2 ** 20,
} as const;

/** A node refuses further keys in a space. */
export const keysOfSpaceMax = 8_000_000;

/** A number in an embedding. */
const numberBytes = 4;
/** A page of the store, and what its header leaves of it. */
const [pageBytes, pageRoomBytes] = [4_096, 4_072];

export function planCapacity(needs: Needs): Plan {
  const { copies, failures, headroom, memories } = needs;
  const vectorBytes = needs.dimensions * numberBytes;
  const storedBytes = needs.bytes * measured.storeRatio + vectorBytes;
  const ramOfKey = needs.keyRequests > 0 ? measured.keyBytes : 0;
  const modelled = measured.memoryBytes + ramOfKey + ramOfVector(needs) + ramOfSpaces(needs) / Math.max(1, memories);
  const ramOfMemory = Math.max(modelled, observedRamOfMemory(needs));
  // The segment of a space is a copy of its index.
  const diskBytes = (needs.dimensions > 0 ? inPages(storedBytes) : storedBytes) + ramOfMemory;
  const [writeMs, recallMs] = [writeMsOf(needs), recallMsOf(needs)];
  const keyMs = keyRequestMsOf(needs);
  const cores = (needs.writes * writeMs + needs.recalls * recallMs + needs.keyRequests * keyMs) / 1_000;
  const byKey = needs.keyRequests > 0 ? ` + ${amount(needs.keyRequests)} requests by key/s × ${figure(keyMs)} ms` : '';
  const allWrites = needs.writes + measured.keyMix.putShare * needs.keyRequests;
  const free = 1 - headroom;
  const ramLeft = needs.ram * free - ramOfProcess(needs.ram);
  // Copies that move to another node are on both for a while.
  const diskLeft = (needs.disk - measured.logBytes) / 2;
  /** A node has at most one copy of a memory. So where each has room for all of them, nothing moves when one is away. */
  const holding = (bytesOfAll: number, room: number): number =>
    bytesOfAll <= room ? copies : Math.ceil((bytesOfAll * copies) / room) + failures;
  const all = `${amount(memories)} memories × ${copies} ${copies === 1 ? 'copy' : 'copies'}`;
  const limits: readonly Limit[] = [
    {
      limit: 'copies',
      nodes: copies,
      because: copies === 1 ? 'one copy needs one node' : `each of ${copies} copies is on a node of its own`,
    },
    {
      limit: 'processor',
      nodes: Math.max(1, Math.ceil(cores / free)) + failures,
      because: `${amount(needs.writes)} writes/s × ${figure(writeMs)} ms + ${amount(needs.recalls)} recalls/s × ${figure(recallMs)} ms${byKey} = ${figure(cores)} cores; a node serves them on one`,
    },
    {
      limit: 'ram',
      nodes: holding(memories * ramOfMemory, ramLeft),
      because: `${all} × ${amount(ramOfMemory)} bytes = ${gigabytes(memories * copies * ramOfMemory)}`,
    },
    {
      limit: 'disk',
      nodes: holding(memories * diskBytes, diskLeft),
      because: `${all} × ${amount(diskBytes)} bytes = ${gigabytes(memories * copies * diskBytes)}, and as much for copies that move`,
    },
  ];
  const binding = limits.reduce((most, limit) => (limit.nodes > most.nodes ? limit : most));
  const left = binding.nodes - failures;
  const ofNode = (memories * Math.min(copies, left)) / left;
  const usedNow = presentUse(needs, binding.nodes, ofNode);
  return {
    nodes: binding.nodes,
    binds: binding.limit,
    limits,
    node: {
      // A second one writes to the disk and indexes embeddings beside the requests.
      cores: 2,
      ram_bytes: Math.ceil(Math.max(ramOfProcess(needs.ram) + ofNode * ramOfMemory, usedNow) / free),
      disk_bytes: Math.ceil(2 * ofNode * diskBytes + measured.logBytes),
      // A space lies on a node as a whole.
      memories: Math.ceil((Math.ceil((needs.spaces * Math.min(copies, left)) / left) * memories) / needs.spaces),
    },
    backup_bytes: Math.ceil(
      needs.backups * memories * storedBytes +
        needs.archiveSeconds * allWrites * (needs.bytes * measured.logRatio + vectorBytes),
    ),
    problems: [
      ...problemsOfLoad(needs),
      ...problemsOfSize(needs, 'RAM', memories * ramOfMemory, ramLeft),
      ...problemsOfSize(needs, 'disk', memories * diskBytes, diskLeft),
      ...problemsOfKeys(needs),
      ...problemsOfPresentUse(needs, usedNow),
    ],
  };
}

/** What a node with this much RAM needs without any memories. */
export function ramOfProcess(ram: number): number {
  const { share, bytesMin } = measured.smallProcess;
  return Math.min(Math.max(share * ram, bytesMin), measured.processBytes);
}

/**
 * What the memories of the observed nodes take each, which the model cannot know of ids and metadata. A process may keep as much
 * garbage as it needs for itself, and that does not grow with its memories.
 */
function observedRamOfMemory({ present = [] }: Needs): number {
  const holders = present.filter(({ memories }) => memories > 0);
  const bytes = holders.reduce((sum, { usedBytes }) => sum + Math.max(0, usedBytes - 2 * measured.processBytes), 0);
  const copies = holders.reduce((sum, { memories }) => sum + memories, 0);
  return bytes / Math.max(1, copies);
}

/** The most RAM that an observed node uses. It only shrinks in a plan that spreads the memories of that node over more nodes. */
function presentUse({ present = [] }: Needs, nodes: number, ofNode: number): number {
  const shareOf = (memories: number): number => (nodes > present.length && ofNode < memories ? ofNode / memories : 1);
  return Math.max(0, ...present.map(({ usedBytes, memories }) => usedBytes * shareOf(memories)));
}

/** Records with an embedding are of about one size, so each leaves the same part of a page unused. */
function inPages(recordBytes: number): number {
  const fitting = Math.floor(pageRoomBytes / recordBytes);
  if (fitting < 2) return pageBytes * Math.ceil(recordBytes / pageRoomBytes);
  // A page of small records loses one when it is split.
  return pageBytes / (fitting > 3 ? fitting - 1 : fitting);
}

function ramOfVector({ memories, spaces, dimensions }: Needs): number {
  const { vectorsMin, dimensionsMin, bytesPerDimension, bytes } = measured.codes;
  const hasCodes = memories / spaces > vectorsMin && dimensions >= dimensionsMin;
  return hasCodes ? dimensions * bytesPerDimension + bytes : dimensions * numberBytes;
}

function ramOfSpaces({ memories, spaces, bytes, dimensions }: Needs): number {
  const { memoriesMax, bytesMax } = measured.smallSpace;
  const ofSpace = memories / spaces;
  const isSmall = dimensions === 0 && ofSpace <= memoriesMax && ofSpace * bytes <= bytesMax;
  // At first most words are new to a space. Later its vocabulary grows with the root of its size (Heaps' law).
  const { perByte, perRootOfBytes } = measured.space;
  const vocabulary = Math.min(perByte * ofSpace * bytes, perRootOfBytes * Math.sqrt(ofSpace * bytes));
  return isSmall ? 0 : spaces * vocabulary;
}

/** All requests of a space go to its primary, so a space that is too busy for one node needs to be split. */
function problemsOfLoad(needs: Needs): string[] {
  // The primary serves all reads by key, and has an equal share of what replication adds.
  const keyAloneMs = keyRequestMsOf({ ...needs, copies: 1 });
  const keyMs = keyAloneMs + (keyRequestMsOf(needs) - keyAloneMs) / needs.copies;
  const otherMs = needs.writes * (writeMsOf(needs) / needs.copies) + needs.keyRequests * keyMs;
  const coresOf = (spaces: number): number =>
    (otherMs + needs.recalls * recallMsOf({ ...needs, spaces })) / 1_000 / spaces;
  const free = 1 - needs.headroom;
  const cores = coresOf(needs.spaces);
  if (cores <= free) return [];
  // Recalls from smaller spaces are cheaper as well, so this ends soon.
  let enough = needs.spaces;
  while (coresOf(enough) > free) enough *= 2;
  return [
    `The requests of one space need ${figure(cores)} of the ${figure(free)} cores that its primary has for them. More nodes do not help, but ${amount(enough)} spaces instead of ${amount(needs.spaces)} do.`,
  ];
}

/** A copy of a space lies on one node as a whole. */
function problemsOfSize({ spaces }: Needs, what: string, bytesOfAll: number, room: number): string[] {
  if (bytesOfAll / spaces <= room) return [];
  return [
    `One space needs ${gigabytes(bytesOfAll / spaces)} of the ${gigabytes(room)} of ${what} that a node has for memories. More nodes do not help, but ${amount(Math.ceil(bytesOfAll / room))} spaces instead of ${amount(spaces)} do, or larger nodes.`,
  ];
}

function problemsOfKeys({ memories, spaces, keyRequests }: Needs): string[] {
  if (keyRequests === 0 || memories / spaces <= keysOfSpaceMax) return [];
  return [
    `One space has ${amount(memories / spaces)} keys, and takes at most ${amount(keysOfSpaceMax)}. More nodes do not help, but ${amount(Math.ceil(memories / keysOfSpaceMax))} spaces instead of ${amount(spaces)} do.`,
  ];
}

function problemsOfPresentUse({ ram, headroom }: Needs, usedBytes: number): string[] {
  const room = ram * (1 - headroom);
  if (usedBytes <= room) return [];
  return [
    `At the present use, a node needs ${gigabytes(usedBytes)} of the ${gigabytes(room)} of RAM that its headroom leaves. Plan with a larger --ram.`,
  ];
}

/** On all nodes together. Each copy beyond the first costs the same. */
function writeMsOf({ copies, slowness }: Pick<Needs, 'copies' | 'slowness'>): number {
  const ofCopy = (measured.writeThreeCopiesMs - measured.writeAloneMs) / 2;
  return (measured.writeAloneMs + (copies - 1) * ofCopy) * slowness;
}

function keyRequestMsOf({ copies, slowness }: Pick<Needs, 'copies' | 'slowness'>): number {
  const { aloneMs, threeCopiesMs } = measured.keyMix;
  return (aloneMs + ((copies - 1) * (threeCopiesMs - aloneMs)) / 2) * slowness;
}

/** A line through the measured points, and for embeddings in proportion to the numbers that are compared. */
function recallMsOf({ memories, spaces, dimensions, slowness }: Needs): number {
  const [less, more] = measured.recalls;
  const ofSpace = memories / spaces;
  const slope = (more.ms - less.ms) / (more.memories - less.memories);
  const words = less.ms + (ofSpace - less.memories) * slope;
  const { vectorRecall: vectors } = measured;
  const compared = (ofSpace * dimensions) / (vectors.memories * vectors.dimensions);
  return (words + compared * vectors.ms) * slowness;
}

/** How much slower a machine is than the measured one, from the processor time of a request of this workload. */
export function slownessOf(workload: 'stores' | 'keys', ms: number, copies: number): number {
  const msOf = workload === 'keys' ? keyRequestMsOf : writeMsOf;
  return ms / msOf({ copies, slowness: 1 });
}

function amount(value: number): string {
  return String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ' ');
}

/** Two digits: the measurements are not more exact. */
function figure(value: number): string {
  return value >= 100 ? amount(value) : String(Number(value.toPrecision(2)));
}

export function gigabytes(bytes: number): string {
  return `${figure(bytes / 1e9)} GB`;
}
