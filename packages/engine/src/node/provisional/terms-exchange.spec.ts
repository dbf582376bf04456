import { ManualClock, parseNodeId, parseSpaceId, type SpaceId } from '@engram/kernel';
import { SimulatedFileSystem } from '@engram/replication/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { HeardListings } from './heard-listings.js';
import { ListingOutbox } from './listing-outbox.js';
import { PeerCalls } from './peer-calls.js';
import { ProvisionalCluster } from './provisional-cluster.js';
import { listingOf, termsIn, type SpaceTerms } from './space-terms.js';
import { TermsExchange } from './terms-exchange.js';

const [notes, other] = [parseSpaceId('notes'), parseSpaceId('other')];

test('a listing names the spaces that refuse provisional writes, and one that is cut short says nothing about the others', () => {
  const all: [SpaceId, SpaceTerms][] = [
    [notes, { policy: 'majority' }],
    [other, { policy: 'majority' }],
  ];
  const listing = listingOf(all, 'available', 1);
  expect([termsIn(listing, notes), termsIn(listing, other)]).toEqual([{ policy: 'majority' }, undefined]);
});

test('a node takes a listing only from the present primary, confirms it once it is on its disk, and notices a deletion', async () => {
  const files = new SimulatedFileSystem();
  const open = () => HeardListings.open('/data', files, { warn: () => {} } as never);
  const deleted: unknown[] = [];
  let take!: (offers: unknown, from: string) => Promise<number[]>;
  const exchange = new TermsExchange({
    driver: {
      card: { id: 'c' },
      map: () => ({ table: [{ primary: 'a', epoch: 2 }] }),
      mapChanged: () => new Promise(() => {}),
    } as never,
    calls: { answer: (_: string, answer: typeof take) => (take = answer) } as never,
    own: {} as never,
    heard: await open(),
    onDeleted: (...deletion) => deleted.push(deletion),
    clock: new ManualClock(),
  });
  const offer = (from: string, epoch: number, generation: number) =>
    take([[0, epoch, { spaces: [[notes, { generation }]], isComplete: true }]], from);
  expect([await offer('a', 2, 1), await offer('a', 2, 2), await offer('b', 2, 9), await offer('a', 1, 9)]).toEqual([
    [0],
    [0],
    [],
    [],
  ]);
  expect([termsIn((await open()).get(0)!, notes), deleted]).toEqual([{ generation: 2 }, [[notes, 2]]]);
  await exchange.close();
});

test('listings that the disk has refused are saved again, and damaged ones are not believed', async () => {
  const files = new SimulatedFileSystem();
  const open = () => HeardListings.open('/data', files, { warn: () => {} } as never);
  const heard = await open();
  heard.set(0, listingOf([[notes, { generation: 1 }]], 'available', 9));
  vi.spyOn(files, 'rename').mockRejectedValueOnce(new Error('no room'));
  expect([await heard.save(), await heard.save(), (await open()).get(0)]).toEqual([false, true, heard.get(0)]);
  const bytes = Buffer.from(await files.readWhole('/data/space-terms'));
  bytes.write('3', bytes.lastIndexOf('1'));
  files.readWhole = async () => bytes;
  expect((await open()).get(0)).toBeUndefined();
});

test('a primary with a lease offers its listing again after a change of a space, its epoch, the policy or the disk of the peer', () => {
  const [terms, peer] = [{ generation: 1 }, { id: 'c', storageId: 'first' }];
  const map = { table: [{ primary: 'a', followers: [], epoch: 1 }], policies: { partitionPolicy: 'available' } };
  const outbox = new ListingOutbox(parseNodeId('a'), { spacesOf: () => [notes], termsOf: () => ({ ...terms }) });
  const owed = (leads = true) => outbox.owedTo(peer as never, map as never, () => leads).offers;
  expect(owed(false)).toEqual([]);
  const [first] = owed();
  for (const change of [
    () => (terms.generation++, outbox.changed(0, notes)),
    () => map.table[0]!.epoch++,
    () => (map.policies.partitionPolicy = 'majority'),
    () => (peer.storageId = 'second'),
  ]) {
    outbox.taken(peer as never, owed()[0]!);
    expect(owed()).toEqual([]);
    change();
    expect(owed()).toHaveLength(1);
    // A late confirmation of an earlier listing does not count.
    outbox.taken(peer as never, first!);
    expect(owed()).toHaveLength(1);
  }
});

/** Node `c`, which is no replica of the only partition, and has its log up to `seq`. */
function outsider(seq: number, moving?: { to: string }, setAside = 0) {
  const driver = {
    card: { id: 'c' },
    map: () => ({ table: [{ primary: 'a', followers: [], moving }] }),
    mapChanged: () => new Promise(() => {}),
    position: () => ({ seq }),
    core: { replicas: { keepsData: () => seq + setAside > 0 } },
    answerCall: () => {},
    links: {},
  };
  return new ProvisionalCluster({ driver, clock: new ManualClock() } as never);
}

test('a node keeps the memories of a partition that is moving to it, or whose log it still has', () => {
  expect([outsider(0), outsider(0, { to: 'c' }), outsider(5)].map((node) => node.keeps(0))).toEqual([
    false,
    true,
    true,
  ]);
});

test('a node keeps the memories of a log that it has set aside as a whole', () => {
  expect(outsider(0, undefined, 27).keeps(0)).toBe(true);
});

test('the silence of a primary does not mean that no space was deleted', async () => {
  const ask = vi.spyOn(PeerCalls.prototype, 'ask').mockResolvedValue({ kind: 'silent' });
  onTestFinished(() => ask.mockRestore());
  await expect(outsider(0).deletionsOf(0, [notes])).rejects.toMatchObject({ code: 'unavailable' });
});
