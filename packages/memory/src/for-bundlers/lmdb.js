// The condition `module` must name an ES module.
export * from './lmdb.cjs';
