"""Tracks an object's mask through a shot. Begin with mask_track.py, which reads stored tracks without torch."""
