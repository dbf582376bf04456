import { ManualClock, parseSpaceId, type SpaceId } from '@engram/kernel';
import { SimulatedFileSystem } from '@engram/replication/testing';
import { expect, test } from 'vitest';
import { HeardListings } from './heard-listings.js';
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
