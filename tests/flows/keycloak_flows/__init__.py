"""Generates authentication flows, drives them over HTTP and records the outcomes."""
