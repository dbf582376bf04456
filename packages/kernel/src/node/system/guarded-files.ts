import type { DirectoryGuard } from './directory-guard.js';

/** The calls of a log's file system that change something by its path. */
interface ChangesByPath {
  makeDirectory(path: string): Promise<void>;
  create(path: string): Promise<unknown>;
  openForWriting(path: string): Promise<unknown>;
  rename(from: string, to: string): Promise<void>;
  remove(path: string): Promise<void>;
}

/** The same file system, which changes nothing by its path once the guard's directory is lost. Open files are not wrapped. */
export function guardedFiles<Files extends ChangesByPath>(files: Files, guard: DirectoryGuard | undefined): Files {
  if (!guard) return files;
  const checked = <Result>(change: () => Promise<Result>): Promise<Result> => {
    try {
      guard.check();
    } catch (error) {
      return Promise.reject(error);
    }
    return change();
  };
  const made = async <Result>(path: string, make: () => Promise<Result>): Promise<Result> => {
    const result = await checked(make);
    await guard.share(path);
    return result;
  };
  const guarded: ChangesByPath = {
    makeDirectory: (path) => made(path, () => files.makeDirectory(path)),
    create: (path) => made(path, () => files.create(path)),
    openForWriting: (path) => checked(() => files.openForWriting(path)),
    rename: (from, to) => checked(() => files.rename(from, to)),
    remove: (path) => checked(() => files.remove(path)),
  };
  // A user's file system may be an instance of a class, whose other methods a spread would lose.
  return new Proxy({ ...files, ...guarded } as Files, {
    get(own, name) {
      if (Object.hasOwn(guarded, name)) return Reflect.get(own, name);
      const member: unknown = Reflect.get(files, name);
      return typeof member === 'function' ? member.bind(files) : member;
    },
  });
}
