import { expect, test } from 'vitest';
import { originKeys, projectMetadata } from '../origins.js';
import { correctionOrigin } from './new-origin.js';

const project = { name: 'mill', ids: ['present'], earlierIds: ['earlier'], clone: { id: 'c1' } };

test.each([
  ['present', { [originKeys.clone]: 'c1' }],
  ['earlier', projectMetadata(project)],
  ['foreign', {}],
])('the correction of a memory with a project id that is %s gets %j', (id, origin) => {
  const older = { id: 'a', tags: [], metadata: { [originKeys.project]: id, [originKeys.clone]: 'c1' } };
  expect(correctionOrigin(older, project)).toEqual(origin);
});
