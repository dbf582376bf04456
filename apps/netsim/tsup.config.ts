import { applicationWithLibrary } from '../../tools/workspace/tsup.library.mjs';

// `@engram/backup` is private, so it becomes part of the build.
export default { ...applicationWithLibrary(['src/index.ts', 'src/register.ts']), noExternal: ['@engram/backup'] };
