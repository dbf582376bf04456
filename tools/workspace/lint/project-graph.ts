import { createProjectGraphAsync, readCachedProjectGraph, type ProjectGraph } from '@nx/devkit';

/** Nx has just computed it if this runs in one of its tasks. Otherwise its cache may be stale or missing. */
export const projectGraph: ProjectGraph =
  process.env['NX_TASK_HASH'] === undefined
    ? await createProjectGraphAsync({ exitOnError: false })
    : readCachedProjectGraph();
