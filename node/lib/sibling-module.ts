// Locates the entry modules of threads and child processes. The build does not rewrite .ts to .js in their names.

/**
 * Returns the URL of the module `name` in the directory of the caller, whose `import.meta.url` is given. The build
 * finds such modules by their names, which end in -worker or -process, and puts each next to the module that uses it.
 */
export function siblingModule(url: string, name: `${string}-worker` | `${string}-process`): URL {
  return new URL(`./${name}${url.slice(url.lastIndexOf("."))}`, url);
}
