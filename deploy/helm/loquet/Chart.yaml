apiVersion: v2
name: loquet
description: A distributed lock service with fencing tokens
version: 0.15.0
appVersion: "0.15.0"
kubeVersion: ">=1.30.0-0"
keywords: [lock, leader-election, raft]
