import { resolve } from 'node:path';
import type { ProjectGraph } from '@nx/devkit';

// Nx looks for its workspace when it is loaded, and tests run in a directory outside of it.
process.env['NX_WORKSPACE_ROOT_PATH'] = resolve(import.meta.dirname, '../../..');
const { createProjectGraphAsync, readCachedProjectGraph } = await import('@nx/devkit');

/** Nx has just computed it if this runs in one of its tasks. Otherwise its cache may be stale or missing. */
export const projectGraph: ProjectGraph =
  process.env['NX_TASK_HASH'] === undefined
    ? await createProjectGraphAsync({ exitOnError: false })
    : readCachedProjectGraph();
