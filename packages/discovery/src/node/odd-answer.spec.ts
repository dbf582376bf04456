/** Fields that are empty or of the wrong type, which a few arbitrary answers seldom have in the right place. */
import { expect, test } from 'vitest';
import { nextToken } from './aws-answer.js';
import { endpointsOfHealth, nextIndex } from './consul-answer.js';
import { grantedLease, listingOf, refusalOf, remainingTtl, tokenIn, watchMessage } from './etcd-answer.js';
import { keyOf, listPage, statusMessage } from './kubernetes-answer.js';

const noTexts = [undefined, null, 7, true, ['7'], {}];

test.each([
  ['the next page of EC2', (NextToken) => nextToken({ NextToken }), '7', undefined, ['']],
  ['the index of Consul', (header) => nextIndex(7, header), 7, 0, ['', 'x', '6']],
  ['a TTL of etcd', (TTL) => remainingTtl({ result: { TTL } }), 7, 0, ['', 'x', '-1']],
  ['a lease of etcd', (ID) => grantedLease({ ID }), '7', undefined, ['', 'x', '0']],
  ['a token of etcd', (token) => tokenIn({ token }), '7', undefined, ['', 'a\nb']],
  ['a revision of etcd', (revision) => listingOf({ header: { revision } })?.revision, '7', undefined, ['', '0']],
  ['an error of etcd', (message) => refusalOf({ error: { message } }), '7', 'no reason given', []],
  [
    'the end of a watch of etcd',
    (reason) => watchMessage({ result: { canceled: true, cancel_reason: reason } }).reason,
    '7',
    'cancelled by the server',
    [''],
  ],
  [
    'a version of Kubernetes',
    (resourceVersion) => listPage({ metadata: { resourceVersion }, items: null })?.resourceVersion,
    '7',
    undefined,
    [''],
  ],
  ['a name of Kubernetes', (name) => keyOf({ metadata: { name } }), '/7', undefined, ['']],
  ['a status of Kubernetes', (message) => statusMessage({ message }), '7', undefined, ['']],
])('%s is read only from a valid text', (_, read, valid, otherwise, invalid) => {
  expect(read('7')).toBe(valid);
  for (const value of [...noTexts, ...invalid]) expect(read(value), JSON.stringify(value)).toBe(otherwise);
});

test.each([null, 7, 'x'])('%j in place of an object counts as an empty one', (value) => {
  expect(endpointsOfHealth([value])?.endpoints).toEqual([]);
  for (const read of [nextToken, listingOf, listPage]) expect(read(value)).toBeUndefined();
});
