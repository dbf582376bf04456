/** The files of a shared map. `@engram/gossip` has the real ones, and a simulated host has others. */
export interface MapDisk {
  /** Makes a path absolute. */
  resolve(path: string): string;
  /** Creates a directory and its parents, durably. */
  createDirectory(path: string): Promise<void>;
  /** Makes the caller the only writer of a file, until it calls the result. */
  lock(path: string): Promise<() => Promise<void>>;
  /** Rejects with the code `ENOENT` if there is no such file. */
  read(path: string): Promise<Buffer>;
  /** `w` begins an empty file, and `a` continues one. */
  open(path: string, flags: 'w' | 'a'): Promise<AppendedFile>;
  /** Succeeds if there is no such file. */
  remove(path: string): Promise<void>;
  replace(from: string, to: string): Promise<void>;
  syncDirectory(path: string): Promise<void>;
}

/** The part of a `FileHandle` that writes at the end. */
export interface AppendedFile {
  appendFile(data: string | Uint8Array): Promise<void>;
  datasync(): Promise<void>;
  close(): Promise<void>;
}
