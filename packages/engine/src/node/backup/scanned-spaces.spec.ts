import type { SpaceId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { scannedSpaces, spacesChosenAtOnce } from './scanned-spaces.js';

test('the spaces of a backup are chosen a few in each part, and a deleted name that is in use comes once', () => {
  const names = Array.from({ length: 10_000 }, (_, at) => `space-${10_000 + at}` as SpaceId);
  const askedByPart = [0];
  const isRead = (space: SpaceId): boolean => (askedByPart[0]!++, space.endsWith('000'));
  const steps = scannedSpaces(names, ['space-12000', 'gone'] as SpaceId[], isRead);
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) askedByPart.unshift(0);
  expect(Math.max(...askedByPart)).toBe(spacesChosenAtOnce);
  expect(step.value).toEqual(['gone', ...names.filter((space) => space.endsWith('000'))]);
});
