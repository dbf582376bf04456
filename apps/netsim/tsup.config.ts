import { applicationWithLibrary } from '../../tsup.library.mjs';

// `@engram/backup` is private, so it becomes part of the build.
export default { ...applicationWithLibrary(), noExternal: ['@engram/backup'] };
