import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseClusterId, Random } from '@engram/kernel';
import { clusterMapCodec, contentOf, encodeAcceptorState, initialState } from '@engram/placement';
import { expect, onTestFinished, test } from 'vitest';
import { mapOf, node, placed } from '../../../test/maps.js';
import { openDataDirectory } from './data-directory.js';
import { FormationFile } from './formation-file.js';
import { recoverNode, surveyNode, undoRecovery } from './recover-cluster.js';
import { openStateStore, promisesIn } from './state-store.js';

test('a recovery changes only a node and a disk of its plan, can be repeated, and is undone to the state before', async () => {
  const [root, random] = [mkdtempSync(join(tmpdir(), 'engram-recover-')), Random.fromSeed('recovery')];
  const directory = await openDataDirectory(root, node('a'), random);
  onTestFinished(() => directory.release().then(() => rmSync(root, { recursive: true })));
  await expect(openDataDirectory(root, node('a'), random)).rejects.toMatchObject({ code: 'data_directory_locked' });
  const map = mapOf(['a', 'b', 'c'], [placed('a', ['b', 'c'])]);
  const vote = initialState(contentOf(map), map.voters);
  const store = await openStateStore(join(root, promisesIn), random);
  await store.putVote(encodeAcceptorState(vote, clusterMapCodec));
  await store.close();
  await new FormationFile(root, parseClusterId('name'), store.storageId).write({ clusterId: map.clusterId });
  const clusters = async () => {
    const { clusterId, accepted } = await surveyNode(directory, random);
    return [clusterId, accepted!.value.clusterId];
  };

  const [next, { state }] = [parseClusterId('recovered'), vote.accepted!];
  const plan = {
    formerClusterId: map.clusterId,
    state: { ...state, value: { ...state.value, clusterId: next } },
    storageIds: new Map([[node('a'), store.storageId]]),
  };
  for (const other of [{ formerClusterId: parseClusterId('other') }, { storageIds: new Map([[node('a'), 'other']]) }])
    await expect(recoverNode(directory, { ...plan, ...other }, random)).rejects.toMatchObject({
      code: 'invalid_argument',
    });
  for (let attempt = 1; attempt <= 2; attempt++) await recoverNode(directory, plan, random);
  expect(await clusters()).toEqual([next, next]);
  await undoRecovery(directory);
  expect(await clusters()).toEqual([map.clusterId, map.clusterId]);
});
