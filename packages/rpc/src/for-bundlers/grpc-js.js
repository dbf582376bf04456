// The condition `module` must name an ES module.
export * from './grpc-js.cjs';
