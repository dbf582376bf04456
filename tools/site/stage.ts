/** Turns the files of the repository into the generator's input. */
import { isPicture, pageAt, sitePathOf, withLinks, type Pages } from './pages.js';
import { copyPathOf, listingOf, listingPathOf } from './sources.js';

export interface Repository {
  readonly files: readonly string[];
  readonly pages: Pages;
  /** Where a code host shows the files. Without it, the site gets copies of those that pages link to. */
  readonly sourceUrl: string | undefined;
  read(file: string): Buffer;
}

/** Web servers name no encoding for plain text, so browsers need this mark to read it as UTF-8. */
const byteOrderMark = Buffer.from('\uFEFF');

/** The contents of the generator's input, by path. The generator serves what is below `public/` as it is. */
export function stagedFiles(repository: Repository): Map<string, string | Buffer> {
  const { files, pages, sourceUrl } = repository;
  const staged = new Map<string, string | Buffer>();

  function stageCopy(file: string): void {
    staged.set(`public/${copyPathOf(file)}`, Buffer.concat([byteOrderMark, repository.read(file)]));
  }

  /** Stages what a link needs, and returns the link as the site has it. */
  function linkTo(target: string, from: string): string {
    const page = pageAt(target, pages);
    if (page !== undefined) return `/${sitePathOf(page)}`;
    const contents = files.filter((file) => file.startsWith(`${target}/`));
    const isFile = files.includes(target);
    if (!isFile && contents.length === 0) throw new Error(`${from} links to ${target}, which does not exist.`);
    if (isPicture(target)) {
      staged.set(`public/${target}`, repository.read(target));
      return `/${target}`;
    }
    if (sourceUrl !== undefined) return `${sourceUrl.replace(/\/$/, '')}/${target}`;
    if (isFile) {
      stageCopy(target);
      return `/${copyPathOf(target)}`;
    }
    const texts = contents.filter((file) => !repository.read(file).includes(0));
    texts.forEach(stageCopy);
    staged.set(listingPathOf(target), listingOf(target, texts));
    return `/${listingPathOf(target)}`;
  }

  for (const [page, text] of pages) {
    const linked = withLinks(page, text, (target) => linkTo(target, page));
    staged.set(sitePathOf(page), linked);
  }
  return staged;
}
