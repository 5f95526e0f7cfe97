#!/usr/bin/env node
// The kubectl-etcdlike command. It reuses the `etcdlike` launcher to find a recent Node and the plugin's entry point.

import "./bin.mjs?kubectl";
