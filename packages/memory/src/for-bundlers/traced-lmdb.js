// What Node.js gets for lmdb, and a tool that traces the files of an application, such as Nitro.
import './lmdb-add-ons.cjs';

export * from 'lmdb';
