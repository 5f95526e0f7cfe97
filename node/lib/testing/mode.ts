// Every test has a short form. Some also have a full form, with all seeds, sizes and combinations, which the nightly tier runs.

/** Set to `full` for the full forms. Child processes inherit it. */
export const modeVariable = "ETCDLIKE_TEST_MODE";

export const isFull = process.env[modeVariable] === "full";
