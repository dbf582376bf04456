/** Asks every node that this machine reaches, whatever its cluster, because one node may be on the wrong side of a split. */
import { EngramError, type NodeId } from '@engram/kernel';
import type { ByteStream } from '@engram/peers';
import { FrameBatcher } from '../protocol/frame-batcher.js';
import type { Secrets } from '../protocol/handshake.js';
import type { NodeStatus, View } from '../protocol/messages.js';
import type { ConnectionsPorts } from './connections.js';
import { Link } from './link.js';
import { Seeds } from './seeds.js';

export interface Respondent {
  readonly view: View;
  readonly status: NodeStatus;
  readonly isLocal: boolean;
  /** @throws EngramError `unavailable` once the connection has ended */
  readonly call: Link['call'];
}

/** Passes the nodes that respond to `use`, by id: that of the directory, the peers, and the members that those know of. */
export async function withEveryNode<Result>(
  { settings, source, devices }: ConnectionsPorts,
  use: (nodes: readonly Respondent[]) => Result | Promise<Result>,
): Promise<Result> {
  const { directory, peers, keys } = settings;
  const batcher = new FrameBatcher(devices.clock);
  const [links, asked, nodes] = [[] as Link[], new Set<string>(), new Map<NodeId, Respondent>()];

  async function ask(stream: ByteStream, secrets: Secrets | undefined): Promise<void> {
    let link!: Link;
    await new Promise<void>((viewChanged, closed) =>
      links.push((link = new Link(stream, { clock: devices.clock, secrets, batcher }, { viewChanged, closed }))),
    );
    const view = link.view!;
    const call: Link['call'] = (made) =>
      link.view
        ? link.call(made)
        : Promise.reject(new EngramError('unavailable', `The connection to node ${view.node} has ended.`));
    const status = await call({ method: 'status' });
    if (!secrets || !nodes.has(view.node)) nodes.set(view.node, { view, status, isLocal: !secrets, call });
    if (peers) await askAt(status.members.filter(({ id }) => !nodes.has(id as NodeId)).map(({ address }) => address));
  }
  const askAt = (addresses: readonly string[]): Promise<unknown> =>
    Promise.allSettled(
      addresses.map(async (address) => {
        if (asked.has(address)) return;
        asked.add(address);
        await ask(devices.connect(address), { keys, encrypt: devices.encrypt });
      }),
    );

  try {
    await Promise.allSettled([
      directory && devices.connectLocal(directory).then((stream) => stream && ask(stream, undefined)),
      new Seeds(peers ?? [], source, devices).lookUpAll().then(askAt),
    ]);
    return await use([...nodes.keys()].sort().map((id) => nodes.get(id)!));
  } finally {
    for (const link of links) link.close(new Error('the command has ended'));
  }
}
