/**
 * Version 1 of the maps' protocol, which release 0.9.0 speaks. It has only the messages of a comparison, so each other one
 * begins with what looks like the root of a tree that no map has. This file goes when `mapVersions` begins at 2.
 */
import type { VersionRange } from '@engram/kernel/internal/core';
import { isBytes } from '@engram/kernel/internal/realms';
import { isCount } from '@engram/kernel/internal/values';
import { decodeParts, encodePart, packed, probesOf, versionsIn, withVersions, type Part } from './gossip-messages.js';
import {
  askOf,
  mapVersions,
  objectOf,
  offerOf,
  type Batch,
  type Envelope,
  type MapMessage,
  type Notice,
} from './map-messages.js';
import { isMapTree, nameOf, plainTree } from './map-trees.js';
import { packRoute, unpackRoute } from './routes.js';

export const disguisedVersion = 1;
/** What a peer speaks that tells no range. */
const untoldVersions: VersionRange = { min: disguisedVersion, max: disguisedVersion };

const rootOf = (tree: string, root: string): Part => ({ kind: 'root', tree, root });
const textOf = (part: Part | undefined, tree: string): string | undefined =>
  part?.kind === 'root' && part.tree === tree ? part.root : undefined;

/** The range of versions goes into a further field, which 0.9.0 skips. */
export function disguise(message: MapMessage, hasStepped: boolean): Uint8Array {
  const parts = [...partsOf(message), ...(hasStepped ? [rootOf('stepped', '')] : [])];
  return packed([disguisedVersion, ...withVersions(parts.map(encodePart), mapVersions)]);
}

function partsOf(message: MapMessage): readonly Part[] {
  switch (message.kind) {
    case 'compare':
      return message.parts;
    case 'push':
      return message.batches.flatMap(({ route, parts }) => [rootOf('route', packRoute(route).join(' ')), ...parts]);
    case 'notices':
      return message.notices.map((notice) => rootOf('deltas', typeof notice === 'string' ? notice : nameOf(notice)));
    case 'ask': {
      // A release before 0.7.0 knows no `ask`, and responds to two probes of one tree. Later ones ignore them.
      const probes = message.forTime ? [] : probesOf([plainTree, plainTree]);
      return [rootOf('copy', JSON.stringify(message)), ...probes];
    }
    case 'offer':
    case 'read':
      return [rootOf('copy', JSON.stringify(message))];
    case 'page': {
      const { index, texts, ...head } = message;
      return [JSON.stringify(head), index, texts].map((text) => rootOf('copy', text));
    }
    case 'walk':
      return [rootOf('copy', '{"kind":"walk"}'), ...message.parts];
    // These only answer messages of later versions.
    case 'declined':
    case 'versions':
      return [];
  }
}

/** Decodes the items of an untrusted message of version 1. Never throws. */
export function undisguise([, ...encoded]: readonly unknown[]): Envelope {
  const all = decodeParts(encoded);
  const hasStepped = textOf(all?.at(-1), 'stepped') !== undefined;
  const parts = hasStepped ? all!.slice(0, -1) : all;
  const told = isBytes(encoded[0]) ? versionsIn(encoded[0], disguisedVersion) : undefined;
  const message = (parts && messageOf(parts)) ?? { kind: 'unreadable' };
  return { version: disguisedVersion, versions: told ?? untoldVersions, hasStepped, message };
}

function messageOf(parts: readonly Part[]): Envelope['message'] | undefined {
  const [first, ...rest] = parts;
  if (first === undefined) return { kind: 'unknown' };
  if (textOf(first, 'route') !== undefined) return pushOf(parts);
  if (textOf(first, 'deltas') !== undefined) return { kind: 'notices', notices: parts.flatMap(noticesOf) };
  const json = textOf(first, 'copy');
  if (json !== undefined) return copyOf(json, rest);
  // No comparison or walk describes the top of a tree twice.
  const tops = parts.filter((part) => part.tree === plainTree && 'node' in part && part.node.level === 0);
  const answersProbes = parts.length === 2 && tops.length === 2;
  return answersProbes ? { kind: 'too-old' } : { kind: 'compare', parts };
}

function pushOf(parts: readonly Part[]): MapMessage | undefined {
  const batches: (Batch & { parts: Part[] })[] = [];
  for (const part of parts) {
    const text = textOf(part, 'route');
    if (text === undefined) {
      batches.at(-1)!.parts.push(part);
      continue;
    }
    const [, hops, marks] = /^(\d{1,3}) ([0-9a-z]*)$/.exec(text) ?? [];
    if (marks === undefined) return undefined;
    batches.push({ route: unpackRoute([Number(hops), marks]), parts: [] });
  }
  return { kind: 'push', batches };
}

function noticesOf(part: Part): readonly Notice[] {
  const text = textOf(part, 'deltas');
  if (text === undefined) return [];
  const [tree] = text.split(' ', 1);
  if (isMapTree(tree)) return [{ tree, key: text.slice(tree.length + 1) }];
  return [text === 'hello' ? 'hello' : 'welcome'];
}

function copyOf(json: string, parts: readonly Part[]): Envelope['message'] | undefined {
  const object = objectOf(json);
  if (!object) return undefined;
  const { kind, stream, page, isLast } = object;
  if (kind === 'ask') return askOf(object);
  if (kind === 'offer') return offerOf(object);
  if (kind === 'walk') return { kind, parts };
  if (kind !== 'read' && kind !== 'page') return { kind: 'unknown' };
  if (typeof stream !== 'string' || !isCount(page)) return undefined;
  if (kind === 'read') return { kind, stream, page };
  const [index, texts] = parts.map((part) => textOf(part, 'copy'));
  if (index === undefined || texts === undefined) return undefined;
  return { kind, stream, page, isLast: isLast === true, index, texts };
}
